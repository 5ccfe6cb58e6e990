var R,Gr,Uo,We,Io,Nn,Qr,Mn,Jr,Bo,qo,ja,en=Symbol.for("pv"),Dn={},On=[],za=/^m(i|n|o|s|text|space)$/,Yr=Array.isArray,Ho=On.slice,tt=Object.assign;function et(e){
e&&e.parentNode&&e.remove()}function Xr(e,t,n){var r,s,i,a={},l=arguments.length;for(i in t)i=="key"?r=t[i]:i=="ref"&&typeof e!="function"?s=t[i]:a[i]=t[i];return l>
2&&(a.children=l>3?Ho.call(arguments,2):n),Zt(e,a,r,s,null)}function Zt(e,t,n,r,s){var i={type:e,props:t,key:n,ref:r,__k:null,__:null,__b:0,__e:null,__c:null,constructor:en,__v:s||++Gr,__i:-1,__u:0};return!s&&R.vnode&&R.
vnode(i),i}function w(e){return e.children}function Ct(e,t){this.props=e,this.context=t,this.__g=0}function nt(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&nt(e.__,e.__i+1)}function jr(e){(8&e.__g||(e.__g|=8,We.push(e),Nn++))&&Io==
R.debounceRendering||((Io=R.debounceRendering)||queueMicrotask)(Zr)}function Zr(){try{for(var e,t,n,r,s,i,a,l=1;We.length;)if(R.__k&&R.__k(),We.length>l&&We.sort(
Qr),e=We.shift(),l=We.length,e&&8&e.__g&&(s=e.__P)&&(r=(t=e.__v).__e,i=[],a=[],(n=tt({constructor:en},t)).__v=t.__v+1,R.vnode&&R.vnode(n),Fo(s,n,t,e.__n,s.namespaceURI,
32&t.__u?[r]:null,i,r||nt(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,os(i,n,a),t.__=t.__e=null,n.__e!=r))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(Nn=We.length)&&(Io||queueMicrotask)(Zr)}}function es(e,t,n,r,s,i,a,l,c,d,u){var p,f,m,h,b,S,_,g=r.__k||On;for(Yr(
t)||(t=[t]),c=Ga(n,t,g,c,S=t.length),p=0;p<S;p++)(m=n.__k[p])!=null&&(f=~m.__i&&g[m.__i]||Dn,m.__i=p,_=Fo(e,m,f,s,i,a,l,c,d,u),h=m.__e,(f.ref!=m.ref||8&f.__u)&&
(f.ref&&Wo(f.ref,null,m,f),m.ref&&u.push(m.ref,m.__c||h,m)),b=b||h,!(4&m.__u)||m.__v&&c&&c==f.__e&&typeof m.type=="function"?typeof m.type=="function"&&_!==void 0?
c=_:h&&(c=h.nextSibling):c=ts(m,c,e,!f.__v),f.__&&(f.__=f.__e=null),m.__u&=-21);return n.__e=b,c}function Ga(e,t,n,r,s){var i,a,l,c,d,u,p,f,m,h=n.length,b=h,S=0,
_=0,g=e.__k=Array(s);for(i=0;i<s;i++)(a=t[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=g[i]=Zt(null,a):Yr(
a)?a=g[i]=Zt(w,{children:a}):a.constructor===en&&a.__b?a=g[i]=Zt(a.type,a.props,a.key,a.ref,a.__v):g[i]=a,c=i+S,a.__=e,a.__b=e.__b+1,l=null,~(d=a.__i=Qa(a,n,c,b))&&
(b--,(l=n[d])&&(l.__u|=2)),l&&l.__v?(a.__u|=16,d==c-1?S--:d==c+1?S++:d!=c&&(d>c?S--:S++,_=1)):(~d||(s>h?S--:s<h&&S++),typeof a.type!="function"&&(a.__u|=4))):g[i]=
null;if(_){for(u=[],p=[],i=0;i<s;i++)if((a=g[i])&&16&a.__u){for(S=0,f=u.length;S<f;)u[m=S+f>>1]<a.__i?S=m+1:f=m;u[S]=a.__i,p[i]=S+1}for(S=u.length;i--;)p[i]&&(p[i]==
S?S--:g[i].__u|=4)}if(b)for(i=0;i<h;i++)!(l=n[i])||2&l.__u||(l.__e==r&&(r=nt(l)),Ko(l,l));return r}function ts(e,t,n,r){var s,i,a,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(s=e.__k)for(i=0;i<s.length;i++)(a=s[i])&&(a.__=e,t=ts(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=nt(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!r&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function Qa(e,t,n,r){var s,i=e.key,a=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&i==null||c&&i==l.key&&a==l.type)return n;if(r>(c?1:0)){for(s=n-1;s>=0;s--)if((l=
t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s;for(s=n+1;s<t.length;s++)if((l=t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s}return-1}function zr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Ln(e,t,n,r,s){var i,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof r=="string"&&(e.style.
cssText=r=""),r)for(t in r)n&&t in n||zr(e.style,t);if(n)for(t in n)r&&n[t]===r[t]||zr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof r=="function"||(a=qo[t]||(qo[t]=Ja(t)),(e.__a||(e.__a={}))[t]=Bo,i=t!=(t=t.replace(Jr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,i):e.removeEventListener(t,a,i));else{if(s=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Ja(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Mn]==null)t[Mn]=Bo++;else if(t[Mn]<this.__a[e])return;return n(R.event?R.event(t):t)}}}function Fo(e,t,n,r,s,i,a,l,c,d){var u,p,
f,m,h,b,S,_,g,C,v,Se,kt,M,ne,Tt,ke,Ze,Ie=t.type;if(t.constructor!==en)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,p=i=[],u.nodeType==8?l=An(u,i):
i.push(u),l=i[0]||l),(u=R.__b)&&u(t);e:if(typeof Ie=="function"){f=a.length;try{if(_=t.props,g=(u=Ie.prototype)&&u.render,C=(u=Ie.contextType)&&r[u.__c],v=u?C?C.
props.value:u.__:r,(m=n.__c)?(t.__c=m,2&m.__g&&(m.__g|=1)):(g?t.__c=m=new Ie(_,v):(t.__c=m=new Ct(_,v),m.constructor=Ie,m.render=Xa),C&&C.sub(m),m.state||(m.state=
{}),m.__n=r,m.__g|=8,m.__h=[],m.__k=[]),g&&(m.__s||(m.__s=m.state),Ie.getDerivedStateFromProps&&(m.__s==m.state&&(m.__s=tt({},m.__s)),tt(m.__s,Ie.getDerivedStateFromProps(
_,m.__s)))),h=m.props,b=m.state,m.__v=t,n.__c){if(_!==h&&g&&!Ie.getDerivedStateFromProps&&m.componentWillReceiveProps&&m.componentWillReceiveProps(_,v),t.__v==n.
__v&&!(8&m.__g)||!(4&m.__g)&&m.shouldComponentUpdate&&m.shouldComponentUpdate(_,m.__s,v)===!1){t.__v!=n.__v&&(m.props=_,m.state=m.__s,m.__g&=-9),t.__e=n.__e,t.__k=
n.__k,t.__k.some(function(pe){pe&&(pe.__=t)}),On.push.apply(m.__h,m.__k),m.__k=[],m.__h.length&&a.push(m),l=nt(n);break e}m.componentWillUpdate&&m.componentWillUpdate(
_,m.__s,v),g&&m.componentDidUpdate&&m.__h.push(function(){m.componentDidUpdate(h,b,S)})}else g&&!Ie.getDerivedStateFromProps&&m.componentWillMount&&m.componentWillMount(),
g&&m.componentDidMount&&m.__h.push(m.componentDidMount);m.context=v,m.props=_,m.__P=e,m.__g&=-5,Se=R.__r,kt=g?1:25;do m.__g&=-9,Se&&Se(t),u=m.render(m.props,m.state=
m.__s,m.context);while(8&m.__g&&--kt);g&&(On.push.apply(m.__h,m.__k),m.__k=[]),m.state=m.__s,m.getChildContext&&(r=tt({},r,m.getChildContext())),g&&n.__c&&m.getSnapshotBeforeUpdate&&
(S=m.getSnapshotBeforeUpdate(h,b)),M=u&&u.type===w&&u.key==null?u.props.children:u,_.__P&&(u=l,s=(e=_.__P).namespaceURI,c=i=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(pe){pe&&Ko(pe,pe)}),n.__k=null),l=n.__k&&nt(n,0)),l=es(e,M,t,n,r,s,i,a,l,c,d),_.__P&&(t.__e=null,l=u),t.__u&=-161,p&&p.some(et),m.__h.length&&a.push(
m),1&m.__g&&(m.__g&=-4)}catch(pe){if(a.length=f,t.__v=null,c||i)if(pe&&pe.then){if(t.__u|=128|c,i){for(~(ke=i.indexOf(l||void 0))||(ke=i.length);(Ze=i[ke-1])&&Ze.
nodeType==8;)ke--;for(;ke<i.length;ke++)if(Ze=i[ke])if(i[ke]=null,ne){if(Ze==Tt)break}else{if(Ze.nodeType!=8)break;Ze.data.startsWith("$s")&&(Tt=An(ne=Ze))}}if(!ne){
for(;l&&l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ne=l}(u=An(ne=t.__c.__z||(t.__c.__z=ne)))?(t.__e=ne,l=u):t.__e=l,l=l&&l.nextSibling}else i&&i.some(et);else
t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(Vr){Vr&&(Vr.__=t)}),pe&&pe.then||ns(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),R.__e(pe,t,n)}}else l=t.__e=
Ya(n.__e,t,n,r,s,i,a,c,d,e);return(u=R.diffed)&&u(t),l}function An(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==
8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function ns(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(ns))}
function os(e,t,n){for(var r=0;r<n.length;)Wo(n[r++],n[r++],n[r++]);R.__c&&R.__c(t,e),e.some(function(s){try{e=s.__h,s.__h=[],e.some(function(i){i.call(s)})}catch(i){
R.__e(i,s.__v)}})}function Ya(e,t,n,r,s,i,a,l,c,d){var u,p,f,m,h,b,S,_,g=n.props||Dn,C=t.props,v=t.type;if(v=="svg"?s="http://www.w3.org/2000/svg":v=="math"?s="\
http://www.w3.org/1998/Math/MathML":s||(s="http://www.w3.org/1999/xhtml"),i){for(u=0;u<i.length;u++)if((h=i[u])&&(v?h.localName==v:h.nodeType==3)){e=h,i[u]=null;
break}}if(!e){if(_=d.ownerDocument||document,!v)return _.createTextNode(C);e=_.createElementNS(s,v,C.is?C:d),l&&(R.__m&&R.__m(t,i),l=!1),i=null}if(v){if(d=v=="t\
emplate"&&e.content||e,i=v=="textarea"&&C.defaultValue!=null?null:i&&Ho.call(d.childNodes),!l&&i)for(g={},u=0;u<e.attributes.length;u++)g[(h=e.attributes[u]).name]=
h.value;for(u in g)h=g[u],u=="dangerouslySetInnerHTML"?f=h:u=="children"||u in C||u=="value"&&"defaultValue"in C||u=="checked"&&"defaultChecked"in C||Ln(e,u,null,
h,s);for(u in C)h=C[u],u=="children"?m=h:u=="dangerouslySetInnerHTML"?p=h:u=="value"?b=h:u=="checked"?S=h:l&&typeof h!="function"||g[u]===h||Ln(e,u,h,g[u],s);p?
(l||f&&(p.__html==f.__html||p.__html==e.innerHTML)||(e.innerHTML=p.__html),t.__k=[]):(f&&(e.textContent=""),(v=="foreignObject"||s=="http://www.w3.org/1998/Math\
/MathML"&&za.test(v))&&(s="http://www.w3.org/1999/xhtml"),es(d,m,t,n,r,s,i,a,i?i[0]:n.__k&&nt(n,0),l,c),i&&i.some(et)),l&&v!="textarea"||(u="value",v=="progress"&&
b==null?e.removeAttribute(u):b==null||b===e[u]&&(v!="progress"||b)||Ln(e,u,b,g[u],s),u="checked",S!=null&&S!=e[u]&&Ln(e,u,S,g[u],s))}else g===C||l&&e.data==C||(e.
data=C);return e}function Wo(e,t,n,r){try{typeof e=="function"?t?t.__x=e(t)||1:r&&(r=r.__c||r.__e)&&(t=r.__x)&&(r.__x=null,typeof t=="function"?t():e(null)):e.current=
t}catch(s){R.__e(s,n)}}function Ko(e,t,n){var r,s,i,a;if(R.unmount&&R.unmount(e),!(r=e.ref)||r.current&&r.current!=e.__e||Wo(r,null,t,e),r=e.__c){if(r.componentWillUnmount)
try{r.componentWillUnmount()}catch(l){R.__e(l,t)}r.__P=r.__n=null}if(r=e.__k)for(a=0;a<r.length;a++)r[a]&&Ko(r[a],t,typeof e.type!="function"||n&&!e.props.__P);
n||((r=e.__c)&&(r=r.__z)&&(s=An(r,i=[]))&&(r==e.__e&&i.some(et),et(s),et(r)),et(e.__e)),e.__e=e.__c=e.__=null}function Xa(e,t,n){return this.constructor(e,n)}function rs(e,t){
var n,r,s,i;R.__&&R.__(e,t),t.nodeType==9&&(t=t.documentElement),r=(n=e&&32&e.__u)?null:t.__k,t.__k=Zt(w,{children:[e]}),s=[],i=[],Fo(t,t.__k,r||Dn,Dn,t.namespaceURI,
r?null:t.firstChild?Ho.call(t.childNodes):null,s,r?r.__e:t.firstChild,n,i),os(s,t.__k,i),t.__k.props.children=null}R={__e:function(e,t,n,r){for(var s,i,a;t=t.__;)if((s=t.__c)&&(t=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((a=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(e)),s.componentDidCatch&&(s.componentDidCatch(e,r||{}),a=1),a&&8&s.__g)return void(s.__g|=2)}catch(l){e=l}}throw Nn=0,e}},Gr=0,Uo=function(e){
return e!=null&&e.constructor===en},Ct.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=tt({},this.state)),typeof e=="function"&&(e=
e(tt({},n),this.props)),e&&(tt(n,e),this.__v&&(t&&this.__k.push(t),jr(this)))},Ct.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),jr(
this))},Ct.prototype.render=w,We=[],Nn=0,Qr=function(e,t){return e.__v.__b-t.__v.__b},Mn=Symbol(),Jr=/(PointerCapture)$|Capture$/i,Bo=0,qo={},ja=0;var ms,ce,ss,Vo=Object.is,In=0,ps=[],qn=[],X=R,is=X.__r,as=X.diffed,ls=X.__c,cs=X.unmount;function Un(e){var t=ms++;X.__h&&X.__h(ce,t,In||e),In=0;var n=ce.__H||
(ce.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function y(e){return In=1,Za(hs,e)}function Za(e,t,n){var r,s=Un(2);return s.t=e,s.__c||(s.__=[n?n(t):hs(void 0,
t),function(i){var a=(s.__N||s.__)[0],l=s.t(a,i);Vo(a,l)||(s.__N=[l,s.__[1]],s.__c.setState({}))}],s.__c=ce,ce.__f||(ce.__f=!0,ce.shouldComponentUpdate=(r=ce.shouldComponentUpdate,
function(i,a,l){var c=this.__H;if(!c)return!0;var d=!1,u=this.props!=i;if(c.__.some(function(f){f.__N&&(d=!0,Vo(f.__[0],f.__N[0])||(u=!0))}),r){var p=r.call(this,
i,a,l);return d?p||u:p}return!d||u}))),s.__}function $(e,t){var n=Un(3);!X.__s&&zo(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,ce.__H.__h.push(n))}function Te(e,t){var n=Un(
4);!X.__s&&zo(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,ce.__h.push(n))}function I(e){return In=5,fe(function(){return{current:e}},[])}function fe(e,t){var n=Un(7);return zo(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function fs(e){for(var t,n=[],r=function(){try{tn(t)}catch(s){e?X.__e(s,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw s},n.push(t))}};t=qn.shift();)r();qn=n}function el(){
var e;do for(fs(1);e=ps.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(tn),t.__h.some(jo),t.__h=[]}catch(n){t.__h=[],X.__e(n,e.__v)}}while(qn.length)}X.__k=fs,
X.__r=function(e){is&&is(e);var t=e.__c,n=t.__H;n&&(ce==t?t.__h=[]:(n.__h.some(tn),n.__h.some(jo)),n.__h=[],n.__.some(function(r){r.__N&&(r.__=r.__N),r.u=r.__N=
void 0})),ce=t,ms=0},X.diffed=function(e){as&&as(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ds(ps.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),ce=null},
X.__c=function(e,t){t.some(function(n){try{n.__h.some(tn),n.__h=n.__h.filter(function(r){return!r.__||jo(r)})}catch(r){n.__h=[function(){throw r}]}}),ls&&ls(e,t)},
X.unmount=function(e){cs&&cs(e);var t,n,r=e.__c;r&&r.__H&&(r.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}s.__P=n,ds(qn.push(s))}else tn(s)}catch(i){t=i}}),r.__H=void 0,t&&X.__e(t,r.__v))};var us=typeof requestAnimationFrame=="function";function tl(e){
var t=function(){clearTimeout(n),us&&cancelAnimationFrame(r),setTimeout(e)},n=setTimeout(t,35),r=us&&requestAnimationFrame(t)}function ds(e){e!=1&&ss==X.requestAnimationFrame||
((ss=X.requestAnimationFrame)||tl)(el)}function tn(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function jo(e){e.__c=e.__()}function zo(e,t){return!e||
e.length!=t.length||t.some(function(n,r){return!Vo(n,e[r])})}function hs(e,t){return typeof t=="function"?t(e):t}var nl=Symbol.for("preact-signals");function Wn(){if(qe>1)qe--;else{var e,t=!1;for((function(){var s=Hn;for(Hn=void 0;s!==void 0;){var i=s.S;if(i.v===s.v)for(var a=i.
t;a!==void 0;a=a.x)a.i===s.i&&(a.i=i.i);s=s.o}})();on!==void 0;){var n=on;for(on=void 0,Bn++;n!==void 0;){var r=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&bs(n))try{n.
c()}catch(s){t||(e=s,t=!0)}n=r}}if(Bn=0,qe--,t)throw e}}function Qo(e){if(qe>0)return e();Go=++ol,qe++;try{return e()}finally{Wn()}}var nn,U=void 0;function Ue(e){
var t=U,n=nn;U=void 0,nn=void 0;try{return e()}finally{U=t,nn=n}}var on=void 0,qe=0,Bn=0,ol=0,Go=0,Hn=void 0,Fn=0;function gs(e){if(U!==void 0){var t=e.n;if(t===
void 0||t.t!==U)return t={i:0,S:e,p:U.s,n:void 0,t:U,e:void 0,x:void 0,r:t},U.s!==void 0&&(U.s.n=t),U.s=t,e.n=t,32&U.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=U.s,t.n=void 0,U.s.n=t,U.s=t),t}}function z(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}z.prototype.brand=nl;z.prototype.h=function(){return!0};z.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Ue(function(){var r;(r=t.W)==null||r.call(t)}))};z.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
r=e.x;n!==void 0&&(n.x=r,e.e=void 0),r!==void 0&&(r.e=n,e.x=void 0),e===this.t&&(this.t=r,r===void 0&&Ue(function(){var s;(s=t.Z)==null||s.call(t)}))}};z.prototype.
subscribe=function(e){var t=this;return he(function(){var n=t.value;Ue(function(){return e(n)})},{name:"sub"})};z.prototype.valueOf=function(){return this.value};
z.prototype.toString=function(){return this.value+""};z.prototype.toJSON=function(){return this.value};z.prototype.peek=function(){var e=this;return Ue(function(){
return e.value})};Object.defineProperty(z.prototype,"value",{get:function(){var e=gs(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(Bn>100)throw new Error("Cycle detected");(function(n){qe!==0&&Bn===0&&n.l!==Go&&(n.l=Go,Hn={S:n,v:n.v,i:n.i,o:Hn})})(this),this.v=e,this.i++,Fn++,qe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{Wn()}}}});function x(e,t){return new z(e,t)}function bs(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function vs(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function ys(e){
for(var t=e.s,n=void 0;t!==void 0;){var r=t.p;t.i===-1?(t.S.U(t),r!==void 0&&(r.n=t.n),t.n!==void 0&&(t.n.p=r)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=r}e.s=
n}function ot(e,t){z.call(this,void 0,t),this.x=e,this.s=void 0,this.g=Fn-1,this.f=4}ot.prototype=new z;ot.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===Fn))return!0;if(this.g=Fn,this.f|=1,this.i>0&&!bs(this))return this.f&=-2,!0;var e=U;try{vs(this),U=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return U=e,ys(this),this.f&=-2,!0};ot.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}z.prototype.S.call(this,e)};ot.prototype.U=function(e){if(this.t!==void 0&&(z.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};ot.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(ot.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=gs(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function H(e,t){return new ot(e,t)}function _s(e){var t=e.j;if(e.j=void 0,typeof t=="function"){qe++;var n=U;
U=void 0;try{t()}catch(r){throw e.x=void 0,e.f&=-2,e.f|=8,Jo(e),r}finally{U=n,Wn()}}}function Jo(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.s=void 0,_s(e)}function rl(e){
if(U!==this)throw new Error("Out-of-order effect");ys(this),U=e,this.f&=-2;try{8&this.f&&Jo(this)}finally{Wn()}}function Et(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,nn&&nn.push(this)}Et.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};Et.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,_s(this),vs(this),qe++;var e=U;
return U=this,rl.bind(this,e)};Et.prototype.N=function(){2&this.f||(this.f|=2,this.u=on,on=this)};Et.prototype.d=function(){this.x=void 0,this.f|=8,1&this.f||Jo(
this)};Et.prototype.dispose=function(){this.d()};function he(e,t){var n=new Et(e,t);try{n.c()}catch(s){throw n.d(),s}var r=n.d.bind(n);return r[Symbol.dispose]=
r,r}var ws,Vn,Kn,il=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var xs=[];he(function(){ws=this.N})();function rt(e,t){R[e]=t.bind(null,R[e]||function(){})}function rn(e){if(Kn){var t=Kn;Kn=void 0,t()}Kn=e&&e.S()}function Ss(e){
var t=this,n=e.data,r=ll(n);r.name="ReactiveDom",r.value=n;var s=fe(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var d=H(function(){var m=r.
value.value;return m===0?0:m===!0?"":m||""}),u=H(function(){return!Array.isArray(d.value)&&!Uo(d.value)}),p=he(function(){if(this.N=ks,u.value){var m=d.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=m)}}),f=t.__$u.d;return t.__$u.d=function(){p(),f.call(this)},[u,d]},[]),i=s[0],a=s[1];return i.value?a.
peek():a.value}Ss.displayName="ReactiveTextNode";Object.defineProperties(z.prototype,{constructor:{configurable:!0,value:Xr(w,null).constructor},type:{configurable:!0,
value:Ss},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});rt("__b",function(e,t){if(rn(),
Vn=void 0,typeof t.type=="string"){var n,r=t.props;for(var s in r)if(s!=="children"){var i=r[s];i instanceof z&&(n||(t.__np=n={}),n[s]=i,r[s]=i.peek())}}e(t)});
rt("__r",function(e,t){if(e(t),t.type!==w){rn();var n,r=t.__c;r&&(r.__$f&=-2,(n=r.__$u)===void 0&&(r.__$u=n=(function(s,i){var a;return he(function(){a=this},{name:i}),
a.c=s,a})((function(s){return function(){var i;il&&((i=this.y)==null||i.call(this)),s.__$f|=1,s.setState({})}})(r),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),Vn=r,rn(n)}});rt("__e",function(e,t,n,r){rn(),Vn=void 0,e(t,n,r)});rt("diffed",function(e,t){rn(),Vn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var r=t.__np,s=t.props,i=n.U;if(i)for(var a in i){var l=i[a];l===void 0||r&&a in r||(l.d(),i[a]=void 0)}if(r){i||(i={},n.U=i);for(var c in r){var d=i[c],
u=r[c];d===void 0?(d=al(n,c,u,s),i[c]=d):d.o(u,s)}}}e(t)});function al(e,t,n,r){var s=t in e&&e.ownerSVGElement===void 0,i=x(n);return{o:function(a,l){i.value=a,
r=l},d:he(function(){this.N=ks;var a=i.value.value;r[t]!==a&&(r[t]=a,s?e[t]=a:a!=null&&(a!==!1||t[4]==="-")?e.setAttribute(t,a):e.removeAttribute(t))})}}rt("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var r=n.U;if(r){n.U=void 0;for(var s in r){var i=r[s];i&&i.d()}}}var a=t.__np;if(a){var l=t.props;
for(var c in a)l[c]=a[c]}t.__np=void 0}else{var d=t.__c;if(d){d.__$f|=8;var u=d.__$u;u&&(d.__$u=void 0,u.d());var p=d.__$m;if(p){d.__$m=void 0;for(var f;f=p.pop();)
f[Symbol.dispose]&&f[Symbol.dispose]()}}}e(t)});rt("__k",function(e){return Ue(e)});rt("__h",function(e,t,n,r){r<3&&(t.__$f|=2),e(t,n,r)});Ct.prototype.shouldComponentUpdate=
function(e,t){if(this.__R)return!0;var n=this.__$u,r=n&&n.s!==void 0;for(var s in t)return!0;if(this.__f||typeof this.u=="boolean"&&this.u===!0){var i=2&this.__$f;
if(!(r||i||4&this.__$f)||1&this.__$f)return!0}else if(!(r||4&this.__$f)||3&this.__$f)return!0;for(var a in e)if(a!=="__source"&&e[a]!==this.props[a])return!0;for(var l in this.
props)if(!(l in e))return!0;return!1};function ll(e,t){return fe(function(){return x(e,t)},[])}var cl=function(e){queueMicrotask(function(){queueMicrotask(e)})};function ul(){Qo(function(){for(var e;e=xs.shift();)ws.call(e)})}function ks(){xs.push(this)===1&&(R.requestAnimationFrame||cl)(ul)}var Be=x(sessionStorage.getItem("authorization")),te=class extends Error{constructor(n,r){super(r);this.status=n}status},$t=class extends Error{},st=e=>!(e instanceof
te)||e.status===504,dl={401:"Permission denied.",404:"This node does not support this operation.",503:"The node is overloaded or has no leader."},Rt=e=>new URL(
`..${e}`,location.href).href,Yo=()=>({"x-quorlite-console":"1",...Be.value&&{authorization:Be.value}}),Xo=(e,t)=>e>=200&&e<=299||e===507&&!!t?.startsWith("appli\
cation/json");async function G(e,t={}){let n;try{n=await fetch(Rt(e),{...t,headers:{...Yo(),...t.headers},cache:"no-store"})}catch(r){throw t.signal?.aborted?r:
new $t("The node is unreachable.")}if(Xo(n.status,n.headers.get("content-type")))return n;throw[502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-versio\
n")?new $t(`The node is unreachable. A gateway returned HTTP ${n.status}.`):Zo(n.status,await n.text().catch(()=>""))}function Zo(e,t){let n=t.trim();try{n=JSON.
parse(n).error??n}catch{}return new te(e,n||dl[e]||`The node returned HTTP ${e}.`)}async function re(e,t){return(await G(e,t)).json()}async function*jn(e){let t=e.
body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:r="",done:s}=await t.read(),i=(n+r).split(`
`);if(n=s?"":i.pop()??"",yield*i.filter(a=>a!==""),s)return}}function zn(e,t={}){let n=s=>`'${s.replaceAll("'","'\\''")}'`,r=["curl"];return t.method&&r.push("-\
X",t.method),t.type&&r.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&r.push("--data-binary",n(t.body)),[...r,n(Rt(e))].join(" ")}var Q=x(null),se=x(null),k=e=>Q.value?.permissions.includes(e)===!0,le=()=>Q.value?.grants!==void 0;async function Ts(e,t){try{let n=await re("/quorlite/me",{signal:t,
headers:e?{authorization:e}:{}});return e&&n.user===null?null:n}catch(n){if(n instanceof te&&n.status===401)return null;throw n instanceof te&&n.status===403&&(se.
value={reason:n.message}),n}}async function Cs(e){let t=await Ts(Be.value,e);if(t){JSON.stringify(t)!==JSON.stringify(Q.value)&&(Q.value=t);return}let n="You we\
re logged out, because your password, token or permissions have changed.";se.value={reason:Be.value?n:""},Be.value=null,sessionStorage.removeItem("authorization")}
async function Es(e){let t=await Ts(e);if(!t)throw new Error("The credentials are invalid, or the user does not have the ui permission.");if(sessionStorage.setItem(
"authorization",e),Q.value?.user&&Q.value.user!==t.user)return location.reload();Be.value=e,Q.value=t,se.value=null}function $s(){sessionStorage.removeItem("aut\
horization"),location.reload()}var ml=new Intl.NumberFormat("en-US"),T=e=>ml.format(Math.round(e)),E=(e,t,n=`${t}s`)=>`${T(e)} ${e===1?t:n}`;function Lt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:W(e)}function W(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Rs=["B","kB","MB","GB","TB"];function K(e){let t=0;for(;e>=1e3&&t<Rs.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Rs[t]}`}var Ps=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),pl=new Intl.DateTimeFormat(void 0,{timeZoneName:"short"}),
sn=e=>pl.formatToParts(e).find(({type:t})=>t==="timeZoneName")?.value??"",Pt=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);function N(e){
let t=new Date(e).getTime(),[n,r]=Pt(t).split("T");return`${n===Pt(Date.now()).split("T")[0]?"":`${n} `}${r} ${sn(t)}`}function Ce(e,t="and"){return e.length<2?
e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Mt=e=>AbortSignal.any([e,AbortSignal.timeout(15e3)]);function Ke(e,t){let n=new AbortController,r=0,s=!1,i=async()=>{s||document.hidden||n.signal.aborted||(clearTimeout(
r),s=!0,await t(n.signal).catch(()=>{}),s=!1,r=setTimeout(i,e))};return document.addEventListener("visibilitychange",i,{signal:n.signal}),i(),()=>n.abort()}var L=x(null),D=x([]),Me=x([]),At=H(()=>Q.value!==null&&!k("status")),an=x({}),O=H(()=>Object.values(an.value).sort()[0]??null),Ms=0,He=()=>Date.now()+Ms,Gn=H(()=>{
let{db_size:e=0,wal_size:t=0}=L.value?.store.sqlite3??{};return e+t}),er=new Map,P=H(()=>L.value?.store.node_id??""),J=H(()=>D.value.find(e=>e.leader&&e.reachable)?.
id??L.value?.store.leader?.node_id??""),it=H(()=>P.value!==""&&J.value===P.value),Ve=H(()=>D.value.some(e=>e.id===P.value&&!e.voter&&!e.catching_up)),je=H(()=>L.
value!==null&&J.value===""&&O.value===null),Qn=e=>Me.value.some(t=>t.name===e),ln=H(()=>Me.value.some(({name:e,node:t})=>e==="node_removed"&&t===P.value)),cn=H(
()=>Math.max(L.value?.store.raft?.commit_index??0,...D.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function at(e){return e.quarantine?"quarantin\
ed":e.blocked_index?"blocked":void 0}function un(e){return e.leader&&e.reachable&&!e.blocked_index?0:e.applied_index&&cn.value-e.applied_index}function fl(e){let t=Date.
now();D.value=e;for(let n of e){let r=un(n),s=(er.get(n.id)??[]).filter(({at:i})=>t-i<3e4);r!==void 0&&er.set(n.id,[...s,{at:t,behind:r}])}}function Jn(e){let t=er.
get(e)??[],[n,r]=[t[0],t.at(-1)];if(!n||!r||r.behind<=100||r.at-n.at<4e3)return;let s=(n.behind-r.behind)*1e3/(r.at-n.at);return s>0?r.behind/s:void 0}async function As(e){
let[t,n,r]=await Promise.all([re("/nodes?nonvoters&ver=2&timeout=2s",{signal:e}).catch(s=>{if(s instanceof te&&s.status===503)return{nodes:[]};throw s}),re("/st\
atus",{signal:e}).then(s=>(Ms=Date.parse(s.node.current_time)-Date.now(),s)),re("/quorlite/problems?timeout=2s",{signal:e})]);Me.value=r.problems,L.value=n,fl(t.
nodes)}var Ns=()=>As().catch(()=>{});function Ls(e,{intervalMs:t,overdueMs:n},r){let s=()=>{let{[e]:l,...c}=an.peek();l&&(an.value=c)},i=async l=>{let c=Date.now(),
d=()=>{l.aborted||(an.value={[e]:c,...an.value})},u=setTimeout(d,n);await r(Mt(l)).then(s,p=>{p instanceof te&&p.status===401||d()}),clearTimeout(u)},a=Ue(()=>Ke(
t,i));return()=>{a(),s()}}function Ds(){let e={intervalMs:1500,overdueMs:3e3};he(()=>se.value?void 0:Ls("user",e,Cs));let t=H(()=>!se.value&&k("status"));he(()=>{
if(t.value)return Ls("nodes",{intervalMs:3e3,overdueMs:8e3},As);L.value=null,D.value=[],Me.value=[]})}var hl=Symbol.for("pv"),gl=0;function o(e,t,n,r,s,i){t||(t={});var a,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?a=t[l]:c[l]=t[l];var d={type:e,props:c,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:hl,__v:--gl,__i:-1,__u:0};return(s||i)&&(d.__source=s,d.__self=i),R.vnode&&R.vnode(d),d}var dn="timeout=5s";function Nt(e,t){let[n,r]=y({data:null,error:""}),[s,i]=y(0);return $(()=>{let a=async c=>{try{r({data:await re(e,{signal:c}),error:""})}catch(d){
c.aborted||r(({data:u})=>({data:u,error:d.message}))}};if(t)return Ke(t,a);let l=new AbortController;return a(l.signal),()=>l.abort()},[e,s]),{...n,reload:()=>i(
a=>a+1)}}function Yn({activity:{data:e,error:t}}){let n=e?.nodes.filter(r=>r.error)??[];return o(w,{children:[t&&!O.value&&o("p",{class:"error",role:"alert",children:t}),
n.length>0&&o("p",{class:"warning",role:"status",title:n.map(r=>r.error).join(`
`),children:[Ce(n.map(r=>r.id))," did not respond, so this list may be incomplete."]})]})}function Dt({title:e,permission:t}){return o("section",{class:"page ac\
tivity",children:o("div",{class:"headline",children:o("div",{children:[o("h1",{children:e}),o("p",{children:["This page requires the ",t," permission."]})]})})})}var Os="Recent events",bl=5e3;function vl({events:e}){return o("table",{class:"events","aria-label":"Events",children:[o("thead",{children:o("tr",{children:[o("\
th",{children:"Time"}),o("th",{children:"Kind"}),o("th",{children:"Event"}),o("th",{children:"Reported by"})]})}),o("tbody",{children:e.map(t=>o("tr",{children:[
o("td",{class:"soft",children:o("time",{dateTime:t.time,title:t.time,children:N(t.time)})}),o("td",{class:"soft",children:t.kind}),o("td",{children:[t.level==="\
warning"&&o("span",{class:"sr-only",children:"Warning: "}),o("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&o("p",{class:"soft",children:t.
detail})]}),o("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function yl(){let[e,t]=y(""),n=Nt(`/quorlite/events?limit=1000&${dn}`,
bl),r=n.data?.events??[],s=[...new Set(["",e,...r.map(i=>i.kind)])].sort();return o("section",{class:"page activity",children:[o("div",{class:"headline",children:o(
"div",{children:[o("h1",{children:Os}),o("p",{children:"What the nodes have observed since they started, newest first."})]})}),o("div",{class:"toolbar",children:o(
"label",{class:"pick",children:["Kind"," ",o("select",{value:e,onChange:i=>t(i.currentTarget.value),children:s.map(i=>o("option",{value:i,children:i||"All kinds"}))})]})}),
o(Yn,{activity:n}),n.data?o(vl,{events:r.filter(i=>!e||i.kind===e)}):!n.error&&o("p",{class:"note delayed",children:"Loading\u2026"})]})}function Is(){return k(
"status")?o(yl,{}):o(Dt,{title:Os,permission:"status"})}var ge=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},qs=34,_l=92,Us=91,wl=93,Bs=123,xl=125,Sl=3,Hs=4,kl=5,
Xn=class{constructor(t){this.onRows=t}onRows;#o=0;#i=!1;#a=!1;#e=!1;#r=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,r=0,s=i=>{let a=t.slice(n,i);this.#e?this.#n+=
a:this.#s+=a,n=i};for(let i=0;i<t.length;i++){let a=t.charCodeAt(i);if(this.#i){this.#a?this.#a=!1:a===_l?this.#a=!0:a===qs&&(this.#i=!1);continue}if(a===qs)this.#i=
!0;else if(a===Us||a===Bs)this.#o++,this.#o===Sl&&a===Bs&&this.#r++,this.#o===kl&&a===Us&&!this.#e&&(s(i),this.#l());else if(a===wl||a===xl){if(this.#o--,!this.#e)
continue;if(this.#o===Hs)s(i+1),r=this.#n.length;else if(this.#o<Hs){if(!this.#c(r))return!1;this.#n="",r=0,this.#e=!1,n=i}}}return s(t.length),!this.#e||this.#c(
r)}#l(){let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:r=[]}=t[this.#r]??{};this.#t={columns:n,types:r},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)
return!0;let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#r,this.#t,$l(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},Tl=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Cl=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function El(e){return Cl(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function $l(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(Tl,El):e,n=JSON.parse(`[${t}]`);for(let r of n)for(let s=0;s<
r.length;s++){let i=r[s];if(typeof i!="object"||i===null)continue;let a=i;r[s]=Array.isArray(i)?Uint8Array.from(i):"real"in a?new ge(a.real):BigInt(a.integer)}return n}var lt="stored_values&lossy_text",Ws=["weak","linearizable","strong","none"],Zn=e=>typeof e=="string"&&/^\p{space}*x'([0-9a-f]{2})*'\p{space}*$/iu.test(e);function Rl(e){
return e instanceof ge?e.text:typeof e=="bigint"?e.toString():e instanceof Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function ct(e){return`[${e.map(({sql:n,values:r=[],
rows:s})=>{let[i,a]=[JSON.stringify(n),r.map(Rl).join()];return s!==void 0?`{"sql":${i},"params":[${a}],"rows":${s}}`:a?`[${i},${a}]`:i}).join()}]`}var Ne=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),Pl={"content-type":"application/json"};async function ue(e,t,n,r={}){let s=t.length>1&&!e.startsWith("/db/query"),
i=await G(s?`${e}${e.includes("?")?"&":"?"}transaction`:e,{method:"POST",body:ct(t),...r,headers:{...Pl,...r.headers}}),a=new Xn(n),l=new TextDecoder,c=i.body?.
getReader(),d=p=>i.headers.get(p),u={servedBy:d("x-rqlite-served-by"),index:Number(d("x-quorlite-index")??0),session:d("x-quorlite-session"),transaction:d("x-qu\
orlite-transaction")};for(;c;){let{done:p,value:f}=await c.read();if(p)break;if(!a.push(l.decode(f,{stream:!0})))return await c.cancel(),{results:[],...u,isTruncated:!0}}
return{...a.finish(),...u,isTruncated:!1}}var ut=x(!0),dt=()=>({sql:`PRAGMA foreign_keys=${ut.value?"ON":"OFF"}`});async function eo(e,t,n,r){if(le())return ue(
e,t,n,r);let s=await ue(e,[dt(),...t],(l,c,d)=>n(l-1,c,d),r),[i,...a]=s.results??[];return{...s,results:a,error:s.error??i?.error}}var Ae=class extends Error{message="\
The outcome of this write is unknown. It is safe to retry: the write will not be applied twice."},Fs=new Set;async function tr(e,t){try{let n=await t({"idempote\
ncy-key":e});if(n.code!=="outcome_unknown")return n}catch(n){if(!st(n)&&!Fs.has(e))throw n}throw Fs.add(e),new Ae}async function Ot(e,t){let n=await tr(t,s=>eo(
"/db/execute",e,()=>!0,{headers:s})),r=n.error??n.results.find(s=>s.error)?.error;if(r)throw new Error(r,{cause:n.code});return n.index}async function De(e,t="",n){
let r=e.map(()=>[]),s=await ue(`/db/query?${lt}&skip_statistics${t}`,e,(a,l,c)=>!!r[a]?.push(...c),n),i=s.error??s.results.find(a=>a.error)?.error;if(i)throw new Error(
i);return s.results.map((a,l)=>({columns:a.columns??[],rows:r[l]??[]}))}var Ll=300,mn=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),ie=e=>e===null?"":e instanceof Uint8Array?`x'${mn(e)}'`:String(e);function Oe(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${mn(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,Ll).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function oe(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:ie(e)}var Ks=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|COLLATE BINARY|IS NULL|IS|NULL)\b(?!"))/),
be=e=>typeof e=="number"||typeof e=="bigint"||e instanceof ge,F=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Ml.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Ml=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var q=x(null),It=x(""),Vs='SELECT m.name, c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c',Al=[
`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('table', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`${Vs} WHERE m.sql LIKE 'CREATE T\
ABLE%' ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_foreign_key_list(m.name) f WHERE \
m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index_list(m.name) i J\
OIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Y=e=>e==null?"":String(e);function Nl([e,t,n,r,s]){let i=new Map;for(let[l,c,d,u]of e?.rows??[]){let p={name:Y(l),type:Y(c),withoutRowid:d===1,sql:Y(u)};i.set(p.
name,{...p,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[l,c,d,u,p,f,m]of t?.rows??[]){if(m===1)continue;let h={name:Y(c),type:Y(d).toLowerCase(),notNull:u===
1,key:Number(f),generated:m!==0};i.get(Y(l))?.columns.push({...h,default:p===null?null:Y(p)})}for(let[l,c,d,u,p,f]of n?.rows??[]){let m=i.get(Y(l))?.foreignKeys??
[],h=m.find(b=>b.id===c)??{id:Number(c),from:[],table:Y(u),to:[],onDelete:Y(f)};m.includes(h)||m.push(h),h.from.push(Y(d)),p!==null&&h.to.push(Y(p))}for(let[l,c,
d,u,p]of r?.rows??[]){let f=i.get(Y(l))?.indexes??[],m=f.find(h=>h.name===c)??{name:Y(c),unique:d===1,isExplicit:u==="c",columns:[]};f.includes(m)||f.push(m),m.
columns.push(p===null?"(expression)":Y(p))}for(let[l,c,d]of s?.rows??[])i.get(Y(l))?.triggers.push({name:Y(c),sql:Y(d)});let a=[...i.values()];for(let l of a.flatMap(
c=>c.foreignKeys)){let c=nr(a,l.table);l.table=c?.name??l.table,l.to.length===0&&(l.to=pn(c))}return{tables:a}}function nr(e,t){let n=s=>s.replace(/[A-Z]/g,i=>i.
toLowerCase()),r=n(t);return e.find(s=>n(s.name)===r)}var to=e=>/\bon\s+conflict\s+(replace|ignore)\b/i.test(e.sql)?" OR ABORT":"",pn=e=>(e?.columns??[]).filter(
t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function Dl(e,t){let n=e.filter(([,a])=>a!=="table").map(([a])=>({sql:`${Vs} WHERE m.type <> 'trigger'\
 AND m.name = ${oe(Y(a))}`})),r=[];if(n.length===0)return r;let s=`/db/query?${lt}&skip_statistics&level=${t}`,i=await ue(s,n,(a,l,c)=>(r.push(...c),!0));if(i.error)
throw new Error(i.error);return r}async function Ol(e){let t=await De(Al,`&level=${e}`),[n,r]=t;return n&&r&&(r.rows=r.rows.concat(await Dl(n.rows,e))),t}async function Il(e,t){
let n=e.flatMap(a=>/^(.*):select$/s.exec(a)?.[1]??[]),[r,s,i]=[[],[],[]];for(let a of n){let l=["table_xinfo","foreign_key_list"].map(u=>({sql:`PRAGMA ${u}(${oe(
a)})`})),[c,d]=await De(l,`&level=${t}`);if(c?.rows.length){r.push([a,c.rows.some(([,,,,,u])=>u)?"table":"relation"]);for(let[,...u]of c.rows)s.push([a,...u]);for(let[
u,,p,f,m,,h]of d?.rows??[])i.push([a,u,f,p,m,h])}}return[r,s,i].map(a=>({columns:[],rows:a}))}async function B(e="weak"){if(!k("query"))return;let t=Q.value?.grants;
try{q.value=Nl(await(t?Il(t,e):Ol(e))),It.value=""}catch(n){if(e!=="none")return B("none");It.value=n.message}}var js=e=>["CREATE","DROP","ALTER"].includes(e);var qt=x(null),zs=0;function Z(e,t="status"){qt.value={text:e,role:t},clearTimeout(zs),zs=setTimeout(()=>qt.value=null,4e3)}async function V(e,t="Copied."){if(navigator.
clipboard)await navigator.clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).
append(n),n.select(),document.execCommand("copy"),n.remove()}Z(t)}function Ut(e,t){let n=document.createElement("a");n.href=URL.createObjectURL(new Blob(e,{type:"\
application/octet-stream"})),n.download=t,n.click(),setTimeout(()=>URL.revokeObjectURL(n.href),6e4)}function ee({name:e}){return o(w,{children:e.split(/(?<=_)(?!_)/).flatMap((t,n)=>n===0?t:[o("wbr",{}),t])})}var j=x(null);function Ee(e){let t=I(null);return Te(()=>{let n=t.current,r=document.activeElement;return n?.showModal(),()=>{n?.close(),r instanceof HTMLElement&&
r.focus()}},[]),o("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:o(
"div",{children:e.children})})}function Gs(){let e=j.value;return e&&o(ql,{options:e},e.title)}function ql({options:e}){let[t,n]=y({busy:!1,error:"",typed:""}),
r=()=>j.value=null,s=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),j.value===e&&r()}catch(l){let{message:c}=l;j.value!==e&&Z(c,"alert"),n(d=>({...d,
busy:!1,error:c}))}},{request:i,requiredText:a}=e;return o(Ee,{label:e.title,onClose:r,children:[o("h2",{children:o(ee,{name:e.title})}),o("ul",{children:e.lines.
map(l=>o("li",{children:l}))}),i&&o("p",{class:"request",children:[o("code",{children:`${i.method} ${i.path} ${i.body??""}`}),o("button",{type:"button",onClick:()=>V(
zn(i.path,i)),children:"Copy as curl"})]}),t.error&&o("p",{class:"error",role:"alert",children:t.error}),o("form",{onSubmit:l=>{l.preventDefault(),s()},children:[
a&&o("label",{class:"typed",children:["Type ",o("code",{children:a}),o("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.value}),autocomplete:"off",
spellcheck:!1})]}),o("button",{type:"button",class:"plain",onClick:r,autofocus:!0,children:t.busy?"Hide":"Cancel"}),o("button",{class:e.kind,disabled:t.busy||a!==
void 0&&t.typed!==a,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}var ze=x(null);function Qs(){let e=ze.value;if(e===null)return null;let t=()=>ze.value=
null;return o(Ee,{label:"Full value",class:"value",onClose:t,children:[o("pre",{tabIndex:0,children:e}),o("form",{children:[o("button",{type:"button",class:"pla\
in",onClick:()=>V(e),children:"Copy"}),o("button",{type:"button",class:"plain",onClick:t,autofocus:!0,children:"Close"})]})]})}function no({disabled:e=!1}){return o("label",{class:"pick",hidden:le(),title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from \
this tab",children:[o("input",{type:"checkbox",checked:ut.value,disabled:e,onChange:t=>ut.value=t.currentTarget.checked})," ","Foreign keys"]})}var oo=()=>ut.value?
["Foreign keys are enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];var Ul=100,Bl=1e6;function ro(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}function fn(e,t){try{localStorage.setItem(e,JSON.stringify(
t))}catch{localStorage.removeItem(e)}}var Ge=x(ro("query.history",[]));function or(e){Ge.value=e;let t=[],n=0;for(let r of e)n+r.length>Bl||(n+=r.length,t.push(
r));fn("query.history",t)}function rr(e){let t=e.trim();t&&or([t,...Ge.value.filter(n=>n!==t)].slice(0,Ul))}function Bt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new ge(Hl(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],r=>parseInt(r,16));let n=/^'((?:[^']|'')*)'$/.exec(e);return n?(n[1]??"").replaceAll("''","'"):
e}var Hl=e=>e.replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Js(e){if(e==="")return"";let t=Bt(e);
return t===null?"NULL":t instanceof ge?"number":t instanceof Uint8Array?"blob":"text"}var sr=(e,t)=>({...e,parameters:e.parameters.map(n=>n.startsWith("?")?`${n}\
 in ${t}`:n)}),Ys=(e,t)=>({sql:e.sql,values:e.parameters.map(n=>n?Bt(t[n]??""):null)});var hn=x(null);function $e(e){let t=n=>{let r=n.currentTarget;n.stopPropagation(),hn.value=hn.value?.button===r?null:{actions:e.actions(),anchor:r.getBoundingClientRect(),
button:r}};return o("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var so=()=>o("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>o("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Xs(){let e=I(null),t=hn.value;if($(()=>{let i=()=>hn.
value=null;return addEventListener("click",i),addEventListener("resize",i),()=>{removeEventListener("click",i),removeEventListener("resize",i)}},[]),$(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=i=>{let a=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[i.
key];(i.key==="Escape"||i.key==="Tab")&&(hn.value=null,t.button.focus()),l&&(i.preventDefault(),a.at((a.indexOf(document.activeElement)+l)%a.length)?.focus())},
r=t.anchor.bottom+t.actions.length*28+16<innerHeight,s={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...r?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return o("div",{class:"menu",role:"menu",ref:e,style:s,onKeyDown:n,children:t.actions.map(({name:i,red:a,href:l,run:c})=>l?o("a",{role:"men\
uitem",tabIndex:-1,href:l,children:i}):o("button",{type:"button",role:"menuitem",tabIndex:-1,class:a?"red":"",onClick:c,children:i}))})}var Qe=26,Zs=3,Fl=100,ar=360,Wl=64,Kl=15e6,Vl=0,ir=document.createElement("canvas").getContext("2d");function jl(e){return ir?(ir.font="600 12px system-ui, sans\
-serif",Math.ceil(ir.measureText(e).width)+28):ar}var io=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#o.className="grid-head",this.#o.setAttribute("role","row"),this.#i.className="\
grid-space",this.#i.setAttribute("role","rowgroup"),this.element.append(this.#o,this.#i),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#_(n)),this.#m.observe(this.element)}options;element=document.createElement("div");#o=document.createElement("div");#i=document.createElement(
"div");#a=new Map;#e=0;#r=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#m=new ResizeObserver(()=>this.render());#d=`grid-${++Vl}`;destroy(){this.#m.disconnect()}rowAt(t){
return this.#r?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#r=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#i.style.height=`${Math.min(Kl,t*Qe)}px`,this.#r&&this.#r.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:r=!0}=this.options,
s=Math.min(Fl,this.#e),i=Array.from({length:s},(h,b)=>b);this.#c=t.map((h,b)=>{let S=i.map(_=>n(_,b)).filter(_=>_!==null);return this.options.numeric?.[b]??(S.length>
0&&S.every(be))});let a=t.map(h=>Math.min(ar,jl(this.options.sortable?`${h} \u2193`:h)));this.#l=a.map((h,b)=>{let S=Math.max(...i.map(_=>Oe(n(_,b)).length),4);
return Math.round(Math.min(ar,Math.max(56,h,S*7.3+26)))});let l=r?64:12,c=this.#l.at(-1)??0,d=this.#l.reduce((h,b)=>h+b,l)-c,u=Math.min(c,Math.max(Wl,a.at(-1)??
0)),p=d+u<=this.element.clientWidth?u:c,f=this.#c.at(-1)?`${c}px`:"1fr",m=this.#l.slice(0,-1).map(h=>`${h}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...m,`minmax(${p}px, ${f})`].join(" ")),this.element.style.setProperty("--least",`${d+p}px`),this.#p()}#p(){let t=this.options.columns.map((n,r)=>{let s=document.
createElement("div");s.setAttribute("role","columnheader"),s.className=this.#c[r]?"num":"";let i=document.createElement(this.options.sortable?"button":"span");return i instanceof
HTMLButtonElement&&(i.tabIndex=-1),i.textContent=n,i.title=n,i.dataset.column=String(r),s.append(i),r===this.#s&&(s.setAttribute("aria-sort",this.#n?"descending":
"ascending"),i.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),s});this.#o.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:r,mark:s,link:i,numbered:a=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${s?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Qe}px`;let d=document.createElement("span");d.className="grid-number",a&&(d.textContent=T(t+
1)),c.append(d);for(let u=0;u<n.length;u++){let p=r(l,u),f=document.createElement("span"),m=t===this.#t[0]&&u===this.#t[1];f.setAttribute("role","gridcell"),f.className=
`${p===null?"null":this.#c[u]?"num":""} ${s?.(l,u)??""} ${m?"at":""}`,f.dataset.cell=`${t},${u}`,m&&(f.id=`${this.#d}-at`);let h=p===null?void 0:i?.(l,u);if(h){
let b=document.createElement("a");b.href=h,b.tabIndex=-1,b.textContent=Oe(p),f.append(b)}else f.textContent=Oe(p);c.append(f)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Qe)-Zs),r=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Qe)+2*Zs);for(let[i,a]of this.#a)!t&&i>=n&&i<r||(a.remove(),
this.#a.delete(i));let s=document.createDocumentFragment();for(let i=n;i<r;i++){if(this.#a.has(i))continue;let a=this.#g(i);this.#a.set(i,a),s.append(a)}this.#i.
append(s),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,r=n.closest("[data-cell]")?.dataset.cell,s=n.closest(
"button[data-column]")?.dataset.column;r&&this.select(...r.split(",").map(Number)),s&&this.#y(Number(s))}select(t,n){let r=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),r[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...r)?.classList.remove("at"),this.#u(...r)?.removeAttribute("id");let s=this.#u(...this.#t);s?.classList.add("at"),s&&(s.id=`${this.#d}-at`)}#u(t,n){return this.#a.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,r=t*Qe,[s,i]=[this.#o.offsetHeight,this.element.clientHeight];r<this.element.scrollTop&&(this.
element.scrollTop=r),r+Qe>this.element.scrollTop+i-s&&(this.element.scrollTop=r+Qe-i+s);let a=this.#l.slice(0,n).reduce((c,d)=>c+d,this.options.numbered===!1?12:
64),l=this.#l[n]??0;a<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:a),a+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
a+l-this.element.clientWidth)}#y(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#p(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#r=null;return}let n=a=>a===null?0:be(a)?1:typeof a=="string"?2:3,r=Array.from({length:this.#e},(a,l)=>this.options.value(l,t)),s=Uint8Array.from(r,
n),i=this.#n?-1:1;this.#r=Int32Array.from({length:this.#e},(a,l)=>l).sort((a,l)=>{let[c,d]=[r[a],r[l]],u=(s[a]??0)-(s[l]??0);return u?u*i:c<d?-i:c>d?i:a-l})}#_(t){
if(t.target!==this.element)return;let[n,r]=this.#t,s=Math.max(1,Math.floor(this.element.clientHeight/Qe)-2),i=t.ctrlKey||t.metaKey,a=this.#e-1,c={ArrowUp:[i?0:n-
1,r],ArrowDown:[i?a:n+1,r],ArrowLeft:[n,r-1],ArrowRight:[n,r+1],PageUp:[n-s,r],PageDown:[n+s,r],Home:[0,r],End:[a,r]}[t.key],d=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(d,r);else if(t.key==="Delete")this.options.clear?.(d,r);else if(i&&t.key==="c"&&!getSelection()?.toString())
V(ie(this.options.value(d,r)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let r=this.#r?this.#r.indexOf(t):t;return this.#u(
r,n)?.getBoundingClientRect()}};function ao(e){let t=I(null),n=I(null);return Te(()=>{let r=new io(e.options);return n.current=r,t.current?.replaceChildren(r.element),r.setRowCount(e.rows),e.grid?.(
r),()=>{r.destroy(),e.grid?.(null)}},[e.source]),Te(()=>n.current?.setRowCount(e.rows),[e.rows]),Te(()=>n.current?.render(!0),[e.version]),o("div",{class:"resul\
t-body",ref:t})}var zl=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,Gl=e=>e>=1e9&&e<4e9;function lr(e){if(be(e))return[Number(
e),Number(e)/1e3].find(Gl)??NaN;let t=typeof e=="string"&&zl.exec(e);if(!t)return NaN;let[,n,r="01",s="00",i="00",a="Z"]=t;return Date.parse(`${n}-${r}T${s}:${i}${a}`)/
1e3}function ei(e,t,n){let r=[];for(let s of e){let[i,a]=[s[t]??null,s[n]??null];if(i===null)continue;let l=lr(i);if(Number.isNaN(l))return null;r.push({time:l,
value:be(a)&&Number.isFinite(Number(a))?Number(a):null})}return r.sort((s,i)=>s.time-i.time),r[0]?.time===r.at(-1)?.time?null:[r.map(s=>s.time),r.map(s=>s.value)]}var cr=40,Ql=100;function ti({result:e}){let{columns:t,rows:n,count:r}=e,[s,i]=y(null),[a,l]=y(null),c=t.map((_,g)=>n.slice(0,Ql).map(C=>C[g]??null).filter(C=>C!==
null)),d=c.map(_=>n.length>0&&_.every(be)),u=c.map(_=>_.length>0&&_.every(g=>!Number.isNaN(lr(g)))),p=d.findLastIndex((_,g)=>_&&!u[g]),f=s??(p>=0?p:d.lastIndexOf(
!0)),m=u.findIndex((_,g)=>_&&g!==f),h=a??(m>=0?m:Math.max(0,d.indexOf(!1))),b=fe(()=>h===f?null:ei(n,h,f),[n,r,h,f]);if(f<0)return o("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let S=(_,g,C,v)=>o("label",{class:"pick",children:[_," ",o("select",{value:g,onChange:Se=>C(Number(Se.currentTarget.
value)),children:t.map((Se,kt)=>v(kt)&&o("option",{value:kt,children:Se}))})]});return o("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-l\
abel":"Chart",children:[o("p",{children:[S("Values",f,i,_=>d[_]===!0)," ",S("Labels",h,l,()=>!0),b&&o("span",{class:"soft",children:[" ","Showing ",E(b[0].length,
"row"),". Drag to zoom, and double-click to reset."]}),!b&&n.length>cr&&o("span",{class:"soft",children:[" Showing the first ",cr," rows."]})]}),b?o(Jl,{name:t[f]??
"",series:b}):o(Yl,{rows:n.slice(0,cr),labels:h,values:f})]})}function Jl({name:e,series:t}){let n=I(null),[r,s]=y(null),[i,a]=y("");return $(()=>{import("./plot.js").
then(s,()=>a("Could not load the chart. Reload the page."))},[]),$(()=>n.current?r?.mountPlot(n.current,e,t):void 0,[r,e,t]),i?o("p",{role:"alert",children:i}):
o("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function Yl({rows:e,labels:t,values:n}){let r=e.map(l=>Number(l[n])).map(l=>Number.isFinite(
l)?l:0),s=Math.min(0,...r),i=l=>`${l/(Math.max(0,...r)-s||1)*55}%`,a=(l=0)=>({marginLeft:i(Math.min(0,l)-s),width:i(Math.abs(l))});return o("div",{class:"bars",
children:e.map((l,c)=>o("div",{children:[o("span",{title:Oe(l[t]??null),children:Oe(l[t]??null)}),o("i",{class:Number(l[n])<0?"negative":"",style:a(r[c])}),o("b",
{children:Oe(l[n]??null)})]}))})}var Ht=x([]),ve=H(()=>Ht.value.some(({value:e})=>e.status==="running"));async function de(e,t){let n=x({title:e,status:"running",text:"Starting\u2026"});Ht.value=
[...Ht.value.filter(({value:r})=>r.status==="running"||r.title!==e),n];try{let r=await t(s=>n.value={title:e,status:"running",...s});n.value={title:e,status:"su\
cceeded",text:r}}catch(r){n.value={title:e,status:"failed",text:r.message}}}function ni(){return Ht.value.map(e=>{let{title:t,status:n,text:r,fraction:s,cancel:i}=e.
value,a=()=>Ht.value=Ht.value.filter(l=>l!==e);return o("div",{class:`banner operation ${n}`,role:n==="failed"?"alert":"status",children:[o("p",{children:[o("b",
{children:[t,":"]})," ",o("span",{children:r})]}),s!==void 0&&o("progress",{value:s,"aria-label":t}),i&&o("button",{onClick:i,children:"Cancel"}),n!=="running"&&
o("button",{onClick:a,children:"Dismiss"})]})})}var Xl=1048576,Zl=32767,ec=999999999999999,tc=e=>e.replace(/(?![\t\n])[\p{Cc}\ufffe\uffff]|_(?=x[\da-f]{4}_)/giu,t=>`_x${t.charCodeAt(0).toString(16).padStart(4,
"0")}_`).replace(/[&<>]/g,t=>`&#${t.charCodeAt(0)};`);function nc(e){if(e===null)return"<c/>";let t=ie(e),n=/^-?\d+$/.test(t)&&Math.abs(Number(t))>ec;if(be(e)&&
Number.isFinite(Number(e))&&!n)return`<c><v>${t}</v></c>`;if(t.length>Zl)throw new Error("A value exceeds the 32,767 characters of a spreadsheet's cell. Downloa\
d CSV or JSON instead.");return`<c t="inlineStr"><is><t xml:space="preserve">${tc(t)}</t></is></c>`}function ur(e,t){if(t>=Xl)throw new Error("A spreadsheet has\
 at most 1,048,576 rows. Download CSV or JSON instead.");return`<row>${e.map(nc).join("")}</row>`}var oi=e=>`"${e.replaceAll('"','""')}"`,ri=e=>/^\s|\s$|[",;|\t\r\n]/.test(e)?oi(e):e,oc=/^(|NA|#?N\/A|n\/a|NULL|null|None|NaN|nan|\\N|\\x[\da-fA-F]*|[-+]?\d+([.\u00a0\u202f]\d{3})+|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/,
rc=/int|real|double|float|decimal|num|bool/i;function sc(e,t=""){return e===null?"":e instanceof Uint8Array?`\\x${mn(e)}`:typeof e!="string"?String(e):oc.test(e)||
rc.test(t)?oi(e):ri(e)}var si=e=>e.replace(/[\\`*[\]<>&~|]|(?<![^\W_])_|_(?![^\W_])/g,"\\$&");function ic(e){return e instanceof Uint8Array?`{"$blob":"${mn(e)}"\
}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ii={csv:e=>`${e.map(ri).join()}\r
`,xlsx:e=>ur(e,0),json:()=>`[
`,markdown:e=>`| ${e.map(si).join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ai(e,t,n,r,s){return e==="csv"&&r.every(i=>i===null)?`${r.map(()=>"\\N").join()}\r
`:e==="csv"?`${r.map((i,a)=>sc(i,n[a])).join()}\r
`:e==="xlsx"?ur(r,s+1):e==="markdown"?`| ${r.map(i=>si(Oe(i))).join(" | ")} |
`:`${s===0?"":`,
`}{${r.map((i,a)=>`${JSON.stringify(t[a])}:${ic(i)}`).join()}}`}var li=e=>e==="json"?`
]
`:"";function ci(e){let t=[];for(let n of e){let r=n;for(let s=1;t.includes(r)||r!==n&&e.includes(r);s++)r=`${n}:${s}`;t.push(r)}return t}function ui(e,t,n,r=[]){
let s=ci(t);return ii[e](t)+n.map((i,a)=>ai(e,s,r,i,a)).join("")+li(e)}function lo(e,t){let n=`result.${e}`;return de(`Download ${n}`,async r=>{let s=new AbortController,
i=[],a=0,l=({columns:c,types:d},u)=>{let p=ci(c);return i.length===0&&i.push(ii[e](c)),i.push(u.map(f=>ai(e,p,d,f,a++)).join("")),r({text:`${E(a,"row")}\u2026`,
cancel:()=>s.abort(new Error("Canceled."))}),!0};if(t.state==="truncated"){let c=`/db/query?${lt}&level=${t.level}`,d=await ue(c,[t.statement],(p,f,m)=>l(f,m),{
signal:s.signal}).catch(p=>{throw s.abort(),p}),u=d.error??d.results[0]?.error;if(u)throw new Error(u)}return i.length===0&&l(t,t.state==="truncated"?[]:t.rows),
Ut(e==="xlsx"?[await(await import("./workbook.js")).packWorkbook(i)]:[...i,li(e)],n),`${E(a,"row")} saved.`})}var ac=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*co(e){for(let t of e.matchAll(ac)){let n=t[0],[r,s]=[t.index,t.index+n.length],i=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(i!==void 0?yield{kind:"wo\
rd",text:`"${i}`,from:r,to:s}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:r,to:s}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:r,to:s}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:r,to:s})}}var lc=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),cc=/^pragma[^=(]*(\b(user_version|application_id)\W*[=(]|\bincremental_vacuum)/i,
uc=new Set(["SELECT","VALUES","INSERT","REPLACE","UPDATE","DELETE"]),ye=e=>lc.has(e.verb)&&!cc.test(e.sql);function mt(e){let t=[],n=[],r=0,s=()=>{let[i,a,l]=[n[0],
n.at(-1),t.at(-1)];if(!i||!a)return;let c=(l?.line??1)+e.slice(l?.from,i.from).split(`
`).length-1,d=e.slice(r,i.from).lastIndexOf(`
`),u=d>=0?r+d+1:Math.max(i.from,r+1);t.push({sql:e.slice(i.from,a.to),from:i.from,to:a.to,cursorFrom:u,line:c,...fc(n)}),n=[]};for(let i of co(e))i.kind!=="end"||
dc(n)?n.push(i):(s(),r=i.to);return s(),t}function dc(e){let t=e.slice(0,4).map(s=>s.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}var mc=32766;function pc(e){let t=[];for(let{kind:n,text:r}of e){
if(n!=="parameter")continue;let s=r==="?"?t.length+1:Number(/^\?(\d+)/.exec(r)?.[1]);s>=1&&s<=mc?t[s-1]??=`?${s}`:Number.isNaN(s)&&!t.includes(r)&&t.push(r)}return Array.
from(t,n=>n??"")}function fc(e){return{verb:hc(e),parameters:pc(e),words:new Set(e.filter(t=>t.kind==="word").map(t=>t.text.replace(/^"/,"").toLowerCase()))}}function hc(e){
let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let[r,s]of e.entries())if(s.kind==="open"&&n++,s.kind==="close"&&n--,n===0&&e[r-1]?.kind===
"close"&&uc.has(s.text.toUpperCase()))return s.text.toUpperCase();return t}function di(e){if(e.verb!=="DROP")return;let t=[...co(e.sql)],n=(s,i)=>t[s]?.text.toUpperCase()===
i,r=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&r?e.sql.slice(r.from):void 0}function mi(e){if(e.verb!=="UPDATE"&&e.verb!=="DELETE")return!1;let t=0;for(let n of co(
e.sql))if(n.kind==="open"&&t++,n.kind==="close"&&t--,t===0&&n.kind==="word"&&n.text.toUpperCase()==="WHERE")return!1;return!0}var gc=80,bc=24;function pi(e){if(e.
length<=gc)return e;let t=0,n,r="";for(let s of co(e)){s.kind==="open"&&t++,s.kind==="close"&&t--,s.kind==="end"&&(n=void 0);let i=t===0?s.text.toUpperCase():"";
if((i==="SELECT"||i==="DISTINCT"&&r==="SELECT")&&(n=s.to),i==="FROM"&&r!=="DISTINCT"&&n!==void 0)return s.from-n>bc?`${e.slice(0,n)} \u2026 ${e.slice(s.from)}`:
e;r=i}return e}var fi=(e,t)=>e.findLast(n=>n.cursorFrom<=t)??e[0];var A=x(null),Wt=class extends Error{message="The outcome of the commit is unknown. Repeat the commit to find out."},Ft="new",gn=e=>["COMMIT","END","ROLLBACK"].
includes(e.verb)&&!e.words.has("to"),hi=e=>["COMMIT","END","RELEASE"].includes(e.verb);function gi(){if(A.value?.status!=="open")return;let e={"x-quorlite-trans\
action":A.value.token};G("/db/transaction/rollback",{method:"POST",headers:e,keepalive:!0}).catch(()=>{}),A.value={status:"failed"}}addEventListener("pagehide",
gi);async function vc(e){let t=await ue("/db/request",[dt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}function bi(){A.value||(Ft="new")}async function dr(e,t,n,r,s){let i=A.value;if(i?.status===
"unknown"&&!hi(e))throw new Error(`Skipped. ${new Wt().message}`);if(i?.status==="failed"&&(Ft="new"),i?.status==="failed"&&e.verb!=="BEGIN"){if(!gn(e))throw new Error(
"Skipped because the transaction has failed. Roll it back and start a new one.");if(A.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};
throw new Error("could not commit: the transaction has already failed")}let a=i&&"token"in i?i.token:void 0,l=!a&&["BEGIN","SAVEPOINT"].includes(e.verb);try{Ft===
"new"&&!le()&&(Ft=await vc(s));let c={"x-quorlite-session":Ft,...a&&{"x-quorlite-transaction":a}},d=await ue(`/db/request${n}`,[t],r,{signal:s,headers:c});if(d.
code==="outcome_unknown"||l&&!d.session)throw new Error(d.error);if(!d.session)return d;Ft=d.session;let u=a&&!gn(e)&&(d.error||d.results[0]?.error);return A.value=
d.transaction?{status:"open",token:d.transaction}:l||u?{status:"failed"}:null,d}catch(c){if(c instanceof te&&c.status===409)A.value=a&&!gn(e)||l?{status:"failed"}:
null;else if(l)A.value={status:"failed"};else{if(a&&hi(e)&&(st(c)||i?.status==="unknown"))throw A.value={status:"unknown",token:a,commit:e},new Wt;st(c)&&gi()}throw c}}var yc=1e5,_c=64*1024*1024,vi=1e3,wc=5,bn=x([]),_e=x(null),Re=x(null);function vn({level:e,freshness:t,strict:n}){let r=e==="none"&&t?`&freshness=${encodeURIComponent(
t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${r}&${lt}&timings`}var pt=[];function ht(){bn.value=pt.map(e=>({...e}))}function mr(e,t,n){return{part:e,statement:t,
state:"running",columns:[],types:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function pr(e,t,n){let r=0,s=!1;return(i,a,l)=>{
let c=e[i];if(!c)return!0;c.columns=a.columns,c.types=a.types;let d=n?yc-c.rows.length:1/0;for(let u of l.length>d?l.slice(0,d):l)c.rows.push(u);return r+=l.reduce(
(u,p)=>u+p.reduce((f,m)=>f+(typeof m=="string"||m instanceof Uint8Array?m.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,s||(s=!0,requestAnimationFrame(
()=>{s=!1,ht()})),!n||l.length<=d&&r<_c}}var yi=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),uo=({verb:e,words:t})=>yi(e)||e==="DROP"||e==="ALTE\
R"||e==="PRAGMA"&&t.has("foreign_keys");function fr(e,t,n){let r=(performance.now()-n)/1e3;e.forEach((s,i)=>{let a=t.results[i];s.seconds=r,s.servedBy=t.servedBy,
s.index=t.index,s.columns=a?.columns??s.columns,s.affected=yi(s.part.verb)?a?.rows_affected??0:void 0,s.warning=a?.warning??"",s.lastId=a?.last_insert_id,s.error=
a?.error??t.error??"",s.state=t.isTruncated?"truncated":s.error?"failed":a?"done":"skipped"}),ht()}function mo(e,t,n){for(let r of e){let s=t instanceof Ae||t instanceof
Wt;r.state=s?"outcome unknown":"failed",r.error=n.aborted&&!s?"Canceled.":t.message}ht()}async function _i(e,t,n){let r=`/db/query${vn(t)}`;for(let s=1;;s++){let i=performance.
now();try{let a=await(uo(e.part)?eo:ue)(r,[e.statement],pr([e],i,!0),{signal:n});return Re.value=null,fr([e],a,i)}catch(a){if(!(a instanceof te&&a.status===503&&
s<wc)||n.aborted)return s>1&&(Re.value=null),mo([e],a,n);Re.value={text:`${a.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(c=>setTimeout(c,vi))}}}
async function wi(e,t,n,r){let s=performance.now(),i=()=>{pt=e.map(({part:a,statement:l,level:c})=>mr(a,l,c)),hr(a=>wi(pt,t,n,a))};try{let a=e.map(p=>p.statement),
c=`${e.some(p=>ye(p.part)||/\breturning\b/i.test(p.part.sql))?"/db/request":"/db/execute"}${vn(t)}`,d=e.some(p=>uo(p.part))?eo:ue,u=await tr(n,p=>d(c,a,pr(e,s,!1),
{signal:r,headers:p}));if(fr(e,u,s),u.code==="reply_not_kept"||u.code==="key_expired")return;if(e.every(p=>!p.error))e.some(p=>js(p.part.verb))&&B();else if(e.length>
1){for(let p of e)p.state==="done"&&(p.state="rolled back");ht(),Re.value={text:"All statements were rolled back."}}}catch(a){mo(e,a,r),a instanceof Ae?Re.value=
{text:"The node did not confirm the write.",retry:i}:a instanceof te&&a.status===503&&(Re.value={text:"Nothing was written.",retry:i})}}function xc(e){if(e.some(
n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>gn(n.part))}async function Sc(e,t,n){bi();
for(let[r,s]of e.entries()){let i=performance.now(),a=pr([s],i,!1);try{let l=await dr(s.part,s.statement,vn(t),a,n);fr([s],l,i)}catch(l){mo([s],l,n)}if(s.error){
for(let l of e.slice(r+1))l.state="skipped";return ht()}}}function xi(e){return hr(async t=>{let n=mt(e)[0],r=n.verb==="ROLLBACK"?"The transaction was rolled ba\
ck.":"The transaction was committed.";try{let s=await dr(n,{sql:e},"",()=>!0,t);r=s.error??s.results[0]?.error??(A.value?"The savepoint was released.":r)}catch(s){
r=s.message}Re.value={text:r},location.hash!=="#query"&&Z(r),B()})}var ft=x(null);function po(){ft.value?.abort(),ft.value=null}async function Si(e){let t=new AbortController,
{signal:n}=t;for(ft.value=t;!n.aborted&&pt[0];){let{part:r,statement:s}=pt[0];try{let i=await G(`/db/subscribe?level=${e.level}`,{method:"POST",headers:{"conten\
t-type":"application/json"},body:ct([s]),signal:n});for await(let a of jn(i)){let{error:l}=JSON.parse(a);if(l)throw new te(200,l);let c=mr(r,s,e.level);if(await _i(
c,e,n),n.aborted)return;pt=[c],ht()}}catch(i){if(n.aborted)return;if(i instanceof te&&i.status!==503)return Re.value={text:`Could not watch this query: ${i.message}`},
po()}await new Promise(i=>setTimeout(i,vi))}}async function hr(e){po();let t=new AbortController;_e.value=t,Re.value=null;try{await e(t.signal)}finally{_e.value===
t&&(_e.value=null)}}function ki(e,t){let n=e.map(({part:r,statement:s})=>mr(r,s,t.level));return pt=n,ht(),hr(async r=>{if(A.value||xc(n))return Sc(n,t,r);if(n.
some(s=>!ye(s.part)))return wi(n,t,Ne(),r);for(let s of n)r.aborted?mo([s],null,r):await _i(s,t,r)})}function Ti(e,t,n){if(!ye(e.part))return e.index?`at log in\
dex ${e.index.toLocaleString("en-US")}`:"";let r=e.level==="weak"||e.level==="strong",s=r?n||"the leader":t||"this node";return`read on ${s}${s===n&&(r||it.value)?
", the leader,":""} at level ${e.level}`}var kc=[["rows","Rows"],["chart","Chart"],["plan","Plan"]],Tc={skipped:"Skipped because an earlier statement failed.","rolled back":"Rolled back because a later\
 statement failed."},fo=e=>e.error||Tc[e.state];function Cc(e){return fo(e)?e.state:e.columns.length===0?e.state==="running"?"running":e.affected===void 0?"done":
`${E(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${E(e.count,"row")}`}function Ci({settings:e}){let[t,n]=y(0),[r,s]=y("rows"),i=bn.value,a=i[0]?.
rows;$(()=>n(Math.max(0,i.length-1)),[a]);let l=i.findIndex(u=>u.state==="failed");$(()=>{l>=0&&n(l)},[l,a]);let c=I(null);$(()=>{c.current?.children[t]?.scrollIntoView(
{block:"nearest"})},[t,l]);let d=i[t]??i.at(-1);return d?o("section",{class:"result","aria-label":"Results",children:[o("div",{class:"tabs",children:[o("div",{class:"\
tabs statement-tabs",ref:c,children:i.map((u,p)=>o("button",{"aria-pressed":u===d,class:u.error?"failed":"",onClick:()=>n(p),children:["Line ",u.part.line," ",o(
"span",{children:Cc(u)})]}))}),ye(d.part)&&i.length===1&&!A.value&&(d.state==="done"||ft.value)&&o("button",{"aria-pressed":ft.value!==null,title:"Refresh the r\
esult whenever it changes",onClick:()=>ft.value?po():void Si(e),children:"Watch"}),ye(d.part)&&kc.map(([u,p])=>o("button",{"aria-pressed":r===u,onClick:()=>s(u),
children:p}))]}),o(Ec,{}),o($c,{result:d,view:ye(d.part)?r:"rows"}),o(Rc,{result:d,settings:e})]}):o("div",{class:"result empty soft delayed",children:_e.value?
"Running\u2026":"Run a statement to see its results here."})}function Ec(){let e=Re.value;return e&&o("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&
o("button",{onClick:e.retry,children:"Retry"})]})}function $c({result:e,view:t}){if(fo(e)&&t!=="plan")return o("div",{class:"result-body",children:o("p",{class:"\
error",role:"alert",children:fo(e)})});if(t==="plan")return o(br,{statement:e.statement});if(e.columns.length===0){let r=e.affected===void 0?"Done.":`${E(e.affected,
"row")} changed${e.index?` at log index ${T(e.index)}`:""}.`,s=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return o("div",{class:"result\
-body empty",children:[o("p",{children:e.state==="running"?"Running\u2026":r+s}),e.warning&&o("p",{class:"warning",role:"status",children:e.warning})]})}if(t===
"chart")return o(ti,{result:e},e.columns.join());let n={columns:e.columns,value:(r,s)=>e.rows[r]?.[s]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(r,s)=>ze.
value=ie(e.rows[r]?.[s]??null)};return o(ao,{source:e.rows,rows:e.count,options:n})}function gr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.
test(e)?"full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":
""}function br({statement:e}){let[t,n]=y(null);$(()=>{n(null);let s={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};De([s],"&level=none").then(([i])=>{let a=new Map([[
0,-1]]),l=(i?.rows??[]).map(([c,d,,u])=>{let p=(a.get(d)??-1)+1;return a.set(c,p),{depth:p,text:String(u)}});n(l)},i=>n(i.message))},[e]);let r=fe(()=>Array.isArray(
t)&&t.some(s=>gr(s)==="full table scan"),[t]);return t===null?o("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?o("d\
iv",{class:"result-body",children:o("p",{class:"error",role:"alert",children:t})}):o("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[
o("ol",{class:"plan",children:t.map(s=>o("li",{class:gr(s)==="full table scan"?"warn":"",style:{marginLeft:`${s.depth*24}px`},children:[o("code",{children:s.text}),
o("span",{children:gr(s)})]}))}),t.length===0&&o("p",{class:"hint",children:"This statement does not search or scan any table."}),r&&o("p",{class:"hint",children:"\
SCAN reads every row of the table. An index on the columns in the WHERE clause may avoid this."})]})}function Rc({result:e,settings:t}){let{columns:n,rows:r,state:s}=e,
i=ye(e.part)?`/db/query${vn(t)}`:"/db/request",a={type:"application/json",body:ct(uo(e.part)?[dt(),e.statement]:[e.statement])},l=c=>()=>V(ui(c,n,r,e.types),`${E(
r.length,"row")} copied.`);return o("div",{class:"foot",children:[o("span",{role:"status",children:[s==="running"&&"Running\u2026 ",n.length>0&&`${s==="truncate\
d"?"First ":""}${E(e.count,"row")} in `,Lt(e.seconds)]}),o("span",{children:fo(e)?"":Ti(e,P.value,J.value)}),s==="truncated"&&o("span",{children:"Result truncat\
ed. Use Download to get all rows."}),o("span",{class:"grow"}),n.length>0&&(s==="done"||s==="truncated")&&o(w,{children:[o($e,{label:"Copy these rows",actions:()=>[
{name:"Copy as CSV",run:l("csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),o($e,{label:"Download\
 all rows",actions:()=>[{name:"Download for a spreadsheet (.xlsx)",run:()=>{lo("xlsx",e)}},{name:"Download CSV",run:()=>{lo("csv",e)}},{name:"Download JSON",run:()=>{
lo("json",e)}}],children:"Download\u2026"})]}),o("button",{onClick:()=>V(zn(i,a),"Copied as a curl command."),children:"Copy as curl"})]})}function Ei(e,t){let n=e.filter(mi),r=n.length>0?[Pc(n)]:[],s=[...new Set(e.flatMap(l=>di(l)??[]))];if(s.length>0){let l=s.length===1?"table":"tables";return{title:`\
Drop ${l} ${Ce(s)}?`,lines:[`All rows in the ${l} will be deleted on every node.`,...t,...r,"After the change is committed, you can undo it only by restoring a \
backup."],confirmLabel:`Drop ${l}`}}if(n.length===0)return;let i=new Set(n.map(l=>l.verb)),a=i.size>1?"Change":i.has("DELETE")?"Delete":"Update";return{title:`${a}\
 all rows?`,lines:[...r,"After the change is committed, you need a backup or the log archive to undo it."],confirmLabel:`${a} all rows`}}function Pc(e){let[t]=e;
return t&&e.length===1?`The ${t.verb} on line ${t.line} has no WHERE clause, so it applies to every row of its table.`:`${e.length} statements, starting on line\
 ${t?.line}, have no WHERE clause, so they apply to every row.`}var Lc=1e3,we=x(ro("query.text","")),ho=x({from:0,to:0}),gt=x({}),Je=x({level:"weak",freshness:"",strict:!1,...ro("query.settings",{})}),Pe=null,go=-1/0;function vt(e){
Ge.value.includes(we.value.trim())||rr(we.value),we.value=e,Pe?.setText(e),Pe?.focus(),location.hash="query"}var bt=H(()=>{let e=mt(we.value);return e.filter(n=>n.
parameters.some(r=>r.startsWith("?"))).length>1?e.map((n,r)=>sr(n,`statement ${r+1}`)):e}),Kt=H(()=>{let{from:e,to:t}=ho.value;if(e===t)return[fi(bt.value,e)??[]].
flat();let n=we.value.slice(0,e).split(`
`).length-1,r=new Map(bt.value.map(s=>[s.from,s]));return mt(we.value.slice(e,t)).map((s,i)=>{let a=r.get(e+s.from);return a?.sql===s.sql?a:sr({...s,line:s.line+
n},`selection ${i+1}`)})});function Vt(e){if(Pe?.closeCompletion(),e.length===0||O.value||_e.value)return!0;let t=e.flatMap(i=>i.parameters).filter(Boolean),n=t.
find(i=>!gt.value[i]);if(n)return Z(`Enter a value for ${n}. For an empty string, enter ''.`,"alert"),!0;let r=t.find(i=>Zn(Bt(gt.value[i]??"")));if(r)return Z(
`The text of ${r} would be bound as a BLOB. Write it in the statement instead.`,"alert"),!0;let s=Ei(e,oo());return s?j.value={...s,kind:"danger",run:async()=>$i(
e)}:$i(e),!0}function $i(e){if(!e.every(ye)){let n=performance.now()-go<Lc;if(go=performance.now(),n){Z("This write has just run. To repeat it, wait for a secon\
d.");return}}Pe?.markErrorLine(0),rr(we.value);let t=e.map(n=>({part:n,statement:Ys(n,gt.value)}));ki(t,Je.value).then(()=>Pe?.markErrorLine(bn.value.find(n=>n.
state==="failed")?.part.line??0))}function Mc(){let e=we.value,t=e===""?0:Ge.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Ge.value[t];return n===void 0||e!==""&&ho.value.from!==e.length?!1:(Pe?.setText(n),!0)}function Ac(){let e=I(null),[t,n]=y("");$(()=>{let s=!1;
return import("./editor.js").then(({mountEditor:i})=>{s||!e.current||(Pe=i(e.current,{text:we.value,onChange:(a,{from:l,to:c})=>{a!==we.value&&fn("query.text",a),
we.value=a,ho.value={from:l,to:c},go=-1/0},keys:{"Mod-Enter":()=>Vt(Kt.value),"Mod-Shift-Enter":()=>Vt(bt.value),ArrowUp:Mc}}),ho.value={from:0,to:0},fn("query.\
text",we.value),r(),Pe.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{s=!0,Pe?.destroy(),Pe=null}},[]);let r=()=>Pe?.setSchema(Object.fromEntries(
(q.value?.tables??[]).map(s=>[s.name,s.columns.map(({name:i,type:a})=>({label:i,detail:a}))])));return $(r,[q.value]),o("div",{class:"editor",ref:e,children:t})}
function Nc(){let e=q.value?.tables??[],t=new Set(bt.value.flatMap(r=>[...r.words])),n=e.filter(r=>t.has(r.name.toLowerCase()));return e.length===0?o("p",{class:"\
soft delayed",children:q.value?"No tables yet.":k("query")?It.value||"Loading\u2026":"Listing tables requires the query permission."}):o(w,{children:(n.length?n:
e).map(r=>o(w,{children:[o("h2",{children:o("a",{href:`#data/${encodeURIComponent(r.name)}`,children:o(ee,{name:r.name})})}),n.length>0&&o("ul",{children:r.columns.
map(s=>o("li",{children:[s.name,o("span",{children:[s.type,s.key>0&&", key"]})]}))})]}))})}function Dc(){return Ge.value.length===0?o("p",{class:"soft",children:"\
Queries that you run appear here. The history is stored in this browser."}):o(w,{children:[o("ul",{class:"history",children:Ge.value.map(e=>o("li",{children:o("\
button",{title:e.slice(0,1e3),onClick:()=>vt(e),children:e.slice(0,200).replace(/\s+/g," ")})}))}),o("button",{class:"plain",onClick:()=>or([]),children:"Clear"})]})}
var yn=x([]);async function Pi(e){if(O.value||!k("leader-ops"))return;let t={signal:e&&Mt(e)};yn.value=(await re("/quorlite/queries?cluster&timeout=2s",t)).queries}
function Oc(){if(!k("leader-ops"))return o("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(yn.value.length===0)return o(
"p",{class:"soft",children:"No queries are running."});let e=(t,n)=>G(`/quorlite/queries?${new URLSearchParams({node:t,id:String(n)})}`,{method:"DELETE"}).then(
()=>Pi()).catch(r=>Z(r.message,"alert"));return o("ul",{class:"reads",children:yn.value.map(({node:t,id:n,sql:r,age:s,client:i})=>o("li",{children:[o("code",{title:r,
children:r.replace(/\s+/g," ").slice(0,60)}),o("span",{children:[W(s)," on ",t,", ",i??"another node"," ",o("button",{onClick:()=>e(t,n),children:"Cancel"})]})]}))})}
var Ri={Tables:Nc,History:Dc,Running:Oc};function Ic(){let[e,t]=y("Tables");$(()=>Ke(3e3,Pi),[]);let n=Ri[e];return o("aside",{class:"sidebar","aria-label":"Que\
ry tools",children:[o("div",{class:"tabs",children:Object.keys(Ri).map(r=>o("button",{"aria-pressed":e===r,onClick:()=>t(r),children:[r," ",r==="Running"&&yn.value.
length>0&&o("em",{children:yn.value.length})]}))}),o("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:o(n,{})})]})}function qc(e){e.key!==
"Enter"||e.ctrlKey||e.metaKey||(e.preventDefault(),Vt(Kt.value))}function Uc(){let e=[...new Set([...bt.value,...Kt.value].flatMap(t=>t.parameters))].filter(Boolean);
return o(w,{children:e.map(t=>o("label",{class:"parameter",children:[o("code",{children:t}),o("input",{value:gt.value[t]??"",size:12,"aria-label":`Value of ${t}`,
autocomplete:"off",spellcheck:!1,onInput:n=>{gt.value={...gt.value,[t]:n.currentTarget.value},go=-1/0},onKeyDown:qc}),o("span",{class:"faint",children:Js(gt.value[t]??
"")})]}))})}function Bc(){let e=Je.value,t=n=>{Je.value={...e,...n},fn("query.settings",Je.value)};return o(w,{children:[e.level==="none"&&o(w,{children:[o("lab\
el",{class:"pick",children:["Freshness"," ",o("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.currentTarget.value})})]}),o("label",
{class:"pick",children:[o("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.checked})})," ","strict"]})]}),o(
"label",{class:"pick",children:["Read consistency"," ",o("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Ws.map(n=>o("option",{children:n}))})]})]})}
function Hc(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),Vt(e.shiftKey?bt.value:Kt.value))}function Li(){$(()=>{B()},[]);
let e=bt.value,[t]=Kt.value,n=je.value&&t!==void 0&&!ye(t),r=k("execute");return o("section",{class:"page query",onKeyDown:Hc,children:[o("h1",{class:"sr-only",
children:"Query"}),o("div",{class:"write-area",children:[o(Ac,{}),o(Ic,{})]}),o("div",{class:"run",children:[_e.value?o("button",{class:"main",onClick:s=>s.detail<
2&&_e.value?.abort(),children:"Stop"}):o("button",{class:"main",disabled:!t||n||O.value!==null,onClick:()=>Vt(Kt.value),children:["Run ",o("kbd",{children:"Ctrl\
 \u21B5"})]}),e.length>1&&o("button",{class:"plain",disabled:_e.value!==null||je.value||O.value!==null,onClick:()=>Vt(e),children:"Run all"}),o(Uc,{}),n&&!Qn("n\
o_leader")&&o("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),je.value&&!n&&Je.value.level!=="none"&&o("button",{onClick:()=>Je.
value={...Je.value,level:"none"},children:"Switch to level none to read without a leader"}),!r&&o("span",{class:"soft",children:[Q.value?.user?`${Q.value.user} \
has`:"You have"," read-only access."]}),o("span",{class:"grow"}),o(no,{disabled:A.value!==null}),o(Bc,{})]}),o(Ci,{settings:Je.value})]})}var _r="/quorlite/statements",Mi="Statement statistics",vr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:Lt(e),yr=[{field:"calls",label:"Calls",format:T},{field:"\
total_time",label:"Total time",format:vr},{field:"mean_time",label:"Mean",format:vr},{field:"max_time",label:"Max",format:vr},{field:"rows",label:"Rows",format:T},
{field:"errors",label:"Errors",format:T},{field:"full_scans",label:"Full scans",format:T}];function Fc(e){j.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:_r},confirmLabel:"Reset",kind:"main",
run:async()=>{let{nodes:t}=await re(`${_r}?${dn}`,{method:"DELETE"});e();let n=t.filter(r=>r.error).map(r=>r.id);if(n.length>0)throw new Error(`${Ce(n)} did not\
 respond. The statistics of the other nodes were reset.`)}}}function Wc({statement:{sql:e,has_plan:t}}){let n=fe(()=>({sql:e,values:mt(e)[0]?.parameters.map(()=>null)??
[]}),[e]);return o("div",{class:"details",children:[t?k("query")?o(br,{statement:n}):o("p",{class:"soft",children:"Viewing the query plan requires the query per\
mission."}):o("p",{class:"soft",children:"No query plan is available for this statement."}),o("p",{class:"command",children:[t&&o("button",{class:"plain",onClick:()=>vt(
e),children:"Open in editor"}),o("button",{class:"plain",onClick:()=>V(e),children:"Copy"})]})]})}function Kc({statements:e,sort:t,onSort:n}){let[r,s]=y("");return o(
"div",{class:"scroll",children:o("table",{class:"statements","aria-label":"Statements",children:[o("thead",{children:o("tr",{children:[o("th",{children:"Stateme\
nt"}),yr.map(({field:i,label:a})=>o("th",{class:"num","aria-sort":i===t?"descending":void 0,children:o("button",{onClick:()=>n(i),children:a})}))]})}),o("tbody",
{children:e.map(i=>o(w,{children:[o("tr",{children:[o("td",{children:o("button",{class:"sql","aria-expanded":i.id===r,onClick:()=>s(i.id===r?"":i.id),children:o(
"code",{children:i.id===r?i.sql:pi(i.sql)})})}),yr.map(({field:a,label:l,format:c})=>o("td",{class:`num ${i[a]===0?"faint":a}`,"data-label":l,children:[c(i[a]),
a==="max_time"&&i.max_time_at&&o("time",{children:N(i.max_time_at)})]}))]}),i.id===r&&o("tr",{class:"expanded",children:o("td",{colSpan:1+yr.length,children:o(Wc,
{statement:i})})})]},i.id))})]})})}function Vc(){let[e,t]=y("total_time"),[n,r]=y(""),s=Nt(`${_r}?${dn}&sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:i}=s;
return o("section",{class:"page activity",children:[o("div",{class:"headline",children:o("div",{children:[o("h1",{children:Mi}),o("p",{children:"Totals since ea\
ch node started or was reset. Values are omitted. Select a statement to see its query plan."})]})}),o("div",{class:"toolbar",children:[D.value.length>1&&o("labe\
l",{class:"pick",children:["Node"," ",o("select",{value:n,onChange:a=>r(a.currentTarget.value),children:[o("option",{value:"",children:"All nodes"}),D.value.map(
({id:a})=>o("option",{value:a,children:a}))]})]}),o("span",{class:"grow"}),o("button",{class:"plain",onClick:s.reload,children:"Refresh"}),o("button",{class:"pl\
ain",onClick:()=>Fc(s.reload),children:"Reset\u2026"})]}),o(Yn,{activity:s}),!i&&!s.error&&o("p",{class:"note delayed",children:"Loading\u2026"}),i?.count===0&&
o("p",{class:"note",children:"No statements have run yet."}),i&&i.count>0&&o(w,{children:[o(Kc,{statements:i.statements,sort:e,onSort:t}),o("p",{class:"note",children:[
i.count>i.statements.length&&`The top ${i.statements.length} of `,E(i.count,"statement"),".",i.evictions>0&&" Statements with a low total time were removed to m\
ake room for others."]})]})]})}function Ai(){return k("leader-ops")?o(Vc,{}):o(Dt,{title:Mi,permission:"leader-ops"})}var jc=5e3,Ni=x(null);async function wr(){try{Ni.value=(await G("/version")).headers.get("x-quorlite-cluster-name")}catch{setTimeout(wr,jc)}}function Di(){return o(
"span",{class:"cluster-name",children:Ni.value??"Quorlite"})}var xr=1e3,Oi=["zero","one","two","three","four"],_n=e=>e.voter||e.catching_up===!0;function bo(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,r,s])=>n+Number(r)*(t[s??""]??0),0)}var zc={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Ii(e){let t=[zc[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${K(e.done_bytes)} of ${K(
e.total_bytes)}`:e.done_bytes>0&&K(e.done_bytes),r=e.seconds_left&&`about ${W(e.seconds_left)} left`;return`${t}: ${[e.phase,n,r].filter(Boolean).join(", ")}.`}
function qi(e){return Qc(e)??Yc(e)??Jc(e)??Gc(e)??Zc(e)}function Gc({problems:e,members:t}){let n=Sr(e);return!n||t.every(r=>r.reachable)?n:{...n,faultTolerance:Xc(
t)}}function Qc({offlineSince:e,localId:t}){if(e===null)return;let n=`The node has not responded since ${N(e)}, so the data on this page is stale. Retrying\u2026`;
return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function Jc({problems:e,localId:t}){let n=e.find(({name:r,
node:s})=>r==="node_removed"&&s===t);if(n)return{...Ui([n]),title:`${t} was removed from the cluster.`,showOtherConsoles:!0}}function Yc({isStatusDenied:e}){return e?
{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Sr(e){let t=[];for(let s of e){let i=t.find(([
{name:a,remedy:l}])=>a===s.name&&l===s.remedy);i?i.push(s):t.push([s])}let[n,...r]=t.map(Ui);return n&&{...n,otherProblems:r}}function Ui(e){let[{name:t,severity:n,
summary:r,description:s,remedy:i}]=e,a=Ce([...new Set(e.map(d=>d.node))].sort()),c=e.every(d=>d.description===s)?s:e.map(d=>`${d.description} (${d.node})`).join(
"; ");return{level:n==="critical"?"critical":"warn",title:`${a}: ${r}.`,text:`Details: ${c}. Remedy: ${i}.`,page:/^(backup|archive)_/.test(t)?"backup":/^(write_lock_held|long_write|read_stuck)$/.
test(t)?"query":"cluster"}}function Bi(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster c\
an tolerate ${Oi[t]??t} voter ${t===1?"failure":"failures"}.`}function Xc(e){let t=e.filter(i=>i.voter),n=t.filter(i=>i.reachable&&!i.quarantine&&!i.blocked_index).
length;if(n===t.length)return Bi(e);let r=`${n} of ${t.length} voters ${n===1?"is":"are"} available`,s=n-(Math.floor(t.length/2)+1);return s<0?`${r}, which is n\
ot a quorum.`:s===0?`${r}. If another voter fails, writes will stop.`:`${r}. The cluster can tolerate ${Oi[s]??s} more ${s===1?"failure":"failures"}.`}function Zc(e){
let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let r=t.filter(_n),i=t.filter(l=>l.catching_up||(e.lagOf(l)??0)>xr).map(l=>{let c=e.
catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${W(c)} left`:""}.`});return r.length<=1?{level:"",title:`${n} is the only voter: there is no fau\
lt tolerance.`,text:["Add two more nodes to tolerate one failure.",...i].join(" ")}:{level:"",title:`${n} is the leader, and ${r.length===2?"both":`all ${r.length}`}\
 voters are up.`,text:[Bi(t),...i].join(" ")}}var vo="application/json",Hi=(e,t)=>`${e}?${new URLSearchParams({node:t})}`;function yt(e,t){let{method:n,path:r,type:s,body:i}=e.request,a=async()=>{await G(r,
{method:n,headers:s?{"content-type":s}:{},body:i}),Z(t),await Ns()};j.value={...e,run:a}}function Fi({id:e}){yt({title:`Make ${e} the leader?`,lines:[`Writes pa\
use for about a second, until ${e} takes over. No writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:vo,
body:JSON.stringify({id:e})},confirmLabel:"Transfer leadership",kind:"main"},`${e} is now the leader.`)}function Wi(e){if(!e.voter)return"This node is a read re\
plica, so the quorum is not affected.";let t=D.value.filter(a=>a.voter&&a.id!==e.id),n=t.filter(a=>a.reachable).length,r=Math.floor(t.length/2)+1;if(t.length===
0)return"This node is the only voter. The cluster would no longer accept writes.";if(n<r)return`Only ${n} of the ${t.length} remaining voters are up. The cluste\
r would lose its quorum and no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let s=n-r,i=`${t.length}\
 voters will remain`;return s===0?`${i}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${i}, and ${s} of them can fail with\
out losing the quorum.`}function Ki(e){let{id:t}=e;yt({title:`Remove ${t} from the cluster?`,lines:[Wi(e),`${t} will have to join again to return to the cluster\
.`],request:{method:"DELETE",path:"/remove",type:vo,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger"},`Removed ${t}.`)}function Vi({id:e}){
yt({title:`Promote ${e} to a voter?`,lines:[`Once ${e} has caught up, it counts toward the quorum, and can become the leader.`],request:{method:"POST",path:"/pr\
omote",type:vo,body:JSON.stringify({id:e})},confirmLabel:`Promote ${e}`,kind:"main"},`Promoted ${e}.`)}function ji(e){let{id:t}=e;yt({title:`Demote ${t} to a re\
ad replica?`,lines:[Wi(e),`${t} keeps receiving all writes, but no longer votes.`],request:{method:"POST",path:"/demote",type:vo,body:JSON.stringify({id:t})},confirmLabel:`\
Demote ${t}`,kind:"danger"},`Demoted ${t}.`)}function yo(){yt({title:"Check all replicas for consistency?",lines:["Each node reads its entire database at low pr\
iority. Writes are not blocked.","A corrupt node resyncs automatically. If intact voters differ, you choose which of them to resync."],request:{method:"POST",path:"\
/quorlite/verify"},confirmLabel:"Run check",kind:"main"},"Consistency check started.")}function _o(){yt({title:`Compact the log on ${P.value}?`,lines:[`${P.value}\
 truncates its log up to index ${T(cn.value)}, but keeps some trailing entries for slow followers.`,"A follower that is further behind has to download the whole\
 database.","This does not create a backup. Nodes also compact their logs automatically."],request:{method:"POST",path:Hi("/snapshot",P.value)},confirmLabel:"Co\
mpact log",kind:"main"},`Compacted the log on ${P.value}.`)}function zi({id:e}){yt({title:`Resync ${e}?`,lines:[`${e} stops serving requests until it has downlo\
aded the database from ${J.value}.`,"Use this if you know that this node's data is corrupt or has diverged.","Even if it is intact, the backups that it has take\
n as the leader become suspect, so an undo cannot use them."],request:{method:"POST",path:Hi("/quorlite/resync",e)},confirmLabel:"Resync",kind:"danger"},`${e} i\
s resyncing.`)}var eu=5.2,kr=10,wn=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/kr))/eu).toFixed(4)})`,xe=(e,t="")=>`${e.api_addr??""}/console/${t}`,tu=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function nu(e){return e.reachable?at(e)?"stopped":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unreachable"}function ou({
member:e,lag:t}){let n=nu(e);return o("div",{class:"track",role:"cell",children:[(t??0)>kr&&o("i",{class:`gap ${n==="unreachable"?"unreachable":""}`,style:{left:wn(
t??0)}}),o("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:wn(t??0)}})]})}function ru({member:e}){return e.reachable?at(e)?o("span",{class:"state",
children:at(e)}):e.leader?o(w,{children:"leader"}):e.id===P.value&&L.value?.store.raft?.state==="Candidate"?o(w,{children:"candidate"}):o(w,{children:e.catching_up?
"joining as voter":e.voter?"voter":"read replica"}):o("span",{class:"state",children:"unreachable"})}function su(e){let t=e.reachable&&e.id!==P.value?[{name:"Op\
en console",href:xe(e)}]:[],n=e.voter&&e.reachable&&!at(e)&&!e.leader&&J.value&&k("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Fi(e)}]:[],...e.
id===P.value&&J.value&&k("snapshot")?[{name:"Compact log\u2026",run:_o}]:[],...e.id===P.value&&!e.leader&&k("load")?[{name:"Resync\u2026",red:!0,run:()=>zi(e)}]:
[],...J.value&&!_n(e)&&k("promote")?[{name:"Promote to voter\u2026",run:()=>Vi(e)}]:[],...J.value&&_n(e)&&D.value.filter(_n).length>1&&k("demote")?[{name:"Demot\
e to read replica\u2026",run:()=>ji(e)}]:[],...k("remove")&&J.value?[{name:"Remove\u2026",red:!0,run:()=>Ki(e)}]:[]]}function iu({member:e,gridRow:t}){let n=un(
e),r=(n??0)>xr,s=n!==void 0&&e.reachable&&!at(e)&&!O.value,i=r?Jn(e.id):void 0,a=e.reachable?at(e)?"warn":"":"critical",l=O.value?[]:su(e);return o("div",{class:`\
node ${a} ${(n??0)>kr?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[o("b",{class:"name",role:"cell",children:[e.id,e.id===P.value&&o("span",{class:"fa\
int",children:" this node"})]}),o("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:o(ru,{member:e})}),o("span",{class:"address",role:"cell",children:e.
api_addr?o("a",{href:xe(e),children:tu(e)}):o("span",{class:"faint",children:"\u2013"})}),o(ou,{member:e,lag:n}),o("span",{role:"cell",class:"behind num",children:[
i!==void 0&&o("span",{class:"soft",children:[W(i)," left"]}),(n??0)>=100?T(n??0):o("span",{class:"faint",children:s?"up to date":"unknown"})]}),o("span",{role:"\
cell",class:"time num",children:e.id!==P.value&&e.time!==void 0?Lt(e.time):"\u2013"}),o("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),o("span",{role:"cell",class:"more-cell",children:l.length>0&&o($e,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:o(so,{})})})]})}
var au=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Gi(){let e=L.value?.store.raft?.purged_index??0,t=cn.value-e,n=e>0&&t>2e4;return o("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[o("div",{class:"head",role:"row",style:{gridRow:1},children:[o("span",{role:"columnheader",children:"Node"}),o(
"span",{role:"columnheader",children:"Role"}),o("span",{role:"columnheader",children:"Console"}),o("div",{class:"track scale",role:"columnheader",children:[o("s\
pan",{class:"title",children:"Entries behind"}),n&&o("span",{class:"old",style:{right:`calc(100% - ${wn(t)} + 8px)`},children:"needs a snapshot"}),au.map(([r,s])=>o(
"span",{class:"tick","aria-hidden":"true",style:{left:wn(r)},children:s}))]}),o("span",{role:"columnheader",class:"num",children:"Lag"}),o("span",{role:"columnh\
eader",class:"num",children:"Latency"}),o("span",{role:"columnheader",class:"num",children:"Version"}),o("span",{role:"columnheader",children:o("span",{class:"s\
r-only",children:"Actions"})})]}),o("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${D.value.length+2}`},children:e>0&&o("i",{style:{width:wn(t)}})}),
D.value.map((r,s)=>o(iu,{member:r,gridRow:s+2},r.id))]})}function lu(e){let t=document.querySelector("meta[name=repository]")?.content;return t&&`${t}/blob/main/${e}`}function _t({text:e}){return e.split(/(`[^`]+`|\bdocs\/[\w/-]+\.md(?:#[\w-]+)?)/).
map((t,n)=>{if(n%2===0)return t;if(t.startsWith("`"))return o(cu,{code:t.slice(1,-1)});let r=lu(t);return r?o("a",{href:r,target:"_blank",rel:"noopener",children:t}):
t})}function cu({code:e}){return o(w,{children:[o("code",{class:"inline",children:e}),/^quorlited? /.test(e)&&o("button",{class:"copy","aria-label":`Copy ${e}`,
onClick:()=>V(e),children:"Copy"})]})}function Qi(e,t){let n=a=>{let l=Date.parse(String(a));return l>0?`${W((Date.parse(e.node.current_time)-l)/1e3)} ago`:""},r=e.auto_backups;if(!r){if(t==="replic\
a")return"See a voter's console for the last backup";let a=n(e.last_backup_time);return a?`Last backup downloaded ${a}`:"No backup: automatic backups are not co\
nfigured"}let s=n(r.last_upload_time),i=n(r.archive?.recoverable_until);return i?`${s?`Last backup ${s}`:"Initial backup stored"}, log archived ${i}`:s?`Last ba\
ckup ${s}`:"No backup yet"}var Tr=x(null),uu=44,Ji=6,Cr=104,du=56,mu=[1,2,5,10,15,30,60,120,180,360],Yi=e=>Number.isNaN(e)?"\u2013":e<10?String(Number(e.toFixed(2))):T(e);function pu(e){let t=10**
Math.floor(Math.log10(e));return[1,2,3,4,6,8].map(n=>n*t).find(n=>n>=e)??t*10}function fu({startMs:e,endMs:t},n){let r=(mu.find(a=>a*6e4>=n)??720)*6e4,s=new Date(
t).getTimezoneOffset()*6e4,i=[];for(let a=t-(t-s)%r;a>=e;a-=r)i.push(a);return i}function Xi({title:e,unit:t,axis:n,lines:r,minScale:s=1,placeholder:i}){let a=I(
null),[l,c]=y(400);Te(()=>{let M=new ResizeObserver(()=>c(a.current?.clientWidth??0));return a.current&&M.observe(a.current),()=>M.disconnect()},[]);let{startMs:d,
endMs:u,times:p}=n,f=i?[]:r,[m,h]=[l-uu,Cr-20],b=(u-d)/m,S=pu(Math.max(s,...r.flatMap(M=>M.values.filter(Number.isFinite)))),_=M=>Math.round((M-d)/b),g=M=>h-M/S*
(h-Ji),C=(M,ne,Tt)=>{let ke=`${_(p[ne]??0)} ${g(M).toFixed(1)}`;return Number.isNaN(M)?"":Number.isFinite(Tt[ne-1])?`L${ke}`:`M${ke}h.1`},v=Tr.value,Se=v===null?
-1:p.findIndex(M=>M>=v);return o("figure",{class:"chart",ref:a,onPointerMove:M=>{let ne=a.current?.getBoundingClientRect().left??0;Tr.value=Math.min(u,d+(M.clientX-
ne)*b)},onPointerLeave:()=>Tr.value=null,children:[o("figcaption",{children:[o("b",{children:e}),f.map(({name:M,values:ne},Tt)=>o("span",{class:`key c${Tt} ${r.
length===1?"only":""}`,children:[M," ",o("em",{children:Yi(ne.at(Se)??NaN)})," ",t]}))]}),i&&o("p",{class:"placeholder soft",children:i}),o("svg",{role:"img","a\
ria-label":`${e} over time`,height:Cr,children:[[0,S/2,S].map(M=>o(w,{children:[o("line",{x1:"0",x2:m,y1:g(M),y2:g(M)}),o("text",{x:l,y:g(M)+4,"text-anchor":"en\
d",children:!i&&Yi(M)})]})),f.map(({values:M},ne)=>o("path",{class:`c${ne}`,d:M.map(C).join("")})),v!==null&&o("line",{class:"cursor",x1:_(v),x2:_(v),y1:Ji,y2:h}),
(v===null?fu(n,du*b):[v]).map(M=>o("text",{class:"time",x:_(M),y:Cr-4,"text-anchor":_(M)<30?"start":"middle",children:v===null?Pt(M).slice(11,16):N(M)}))]})]})}var hu=5e3,gu=15e4;function Zi(e){let[t,n]=y(null),r=P.value;return $(()=>{let s=[];return Ke(hu,async i=>{let a=Mt(i),l=He()-e-gu,c=s.at(-1)?.timestamp??new Date(
l).toISOString(),[d,{reads:u}]=await Promise.all([re(`/metrics/samples?since=${c}`,{signal:a}),re("/quorlite/reads?timeout=2s",{signal:a})]);d.id===r&&(s=[...s,
...d.values].filter(({timestamp:p})=>Date.parse(p)>=l),n({...d,values:s,reads:u}))})},[r,e]),t?.id===r?t:null}var xn=e=>Date.parse(e.timestamp),ea=(e,t)=>t-e<15e5?25e3:15e4;function Fe(e,t){let n=t.lastIndexOf(".");return Number(e.values[t.slice(0,n)]?.[t.slice(n+1)])}var jt=({
before:e,after:t},n)=>Fe(t,n)-Fe(e,n),ta=(e,t)=>jt(e,t)*1e3/(xn(e.after)-xn(e.before));function na(e,t){return e.map((n,r)=>{let[s,i]=[e[r-1],xn(n)];if(!s)return{
atMs:i};let a=i-xn(s);return Fe(n,"process.uptime")<a-1e3||jt({before:s,after:n},"process.uptime")<0||a>ea(xn(s),t)?{atMs:i}:{atMs:i,interval:{before:s,after:n}}})}
function oa(e,t,n){let r=0;for(let s of Object.values(e)){let i=s.findLastIndex(([d])=>d<=t),[a,l]=[s[i-1],s[i]];if(!a||!l||l[1]<a[1])continue;Math.max(l[0]-a[0],
t-l[0])<=ea(a[0],n)&&(r+=(l[1]-a[1])*1e3/(l[0]-a[0]))}return r}function Er(e,t){let n=jt(e,"write_latency.all")*t;if(!(n>0))return NaN;let r=Object.keys(e.after.
values.write_latency??{}).flatMap(a=>a.match(/\d+/)??[]),[s,i]=[0,0];for(let a of r.map(Number).sort((l,c)=>l-c)){let l=jt(e,`write_latency.le_${a}us`);if(l>=n)
return(s+(a-s)*(n-i)/(l-i))/1e3;[s,i]=[a,l]}return s/1e3}var bu={queue:"queue",flush:"local fsync",replicate:"replication to a quorum",apply:"SQL execution",reply:"\
response"};function ra(e){return Object.entries(bu).flatMap(([t,n])=>{let r=jt(e,`write_stages.${t}_count`);return r>0?[{name:n,ms:jt(e,`write_stages.${t}_time`)/
r}]:[]})}var vu=[5,15,60,360,1440],$r=x(15),Ye=(e,t=1)=>n=>ta(n,e)/t,Rr=(...e)=>({after:t})=>e.reduce((n,r)=>n+Fe(t,r),0)/1e6,wo=({after:e})=>e.values.raft?.role==="Lead\
er",yu=e=>wo(e)?Fe(e.after,"raft.follower_lag_max"):Fe(e.after,"raft.commit_index")-Fe(e.after,"raft.applied_index");function _u({reads:e,cdc_enabled:t},n){let r=Object.
keys(e).filter(a=>e[a]?.length===0),s=({after:a})=>oa(e,Date.parse(a.timestamp),n),i=({after:a})=>Fe(a,"cdc.service.fifo_size");return[{title:"Writes",unit:"/s",
lines:{"":Ye("store.applied_entries")}},{title:"Reads",unit:"/s",lines:{[r.length?`without ${r.join(", ")}`:"all nodes"]:s}},{title:"Errors",unit:"/s",lines:{reads:Ye(
"db.query_errors"),writes:Ye("db.execution_errors")}},{title:"Write latency",unit:"ms",lines:{p50:a=>Er(a,.5),p99:a=>Er(a,.99)},isLeaderOnly:!0},{title:"Replica\
tion lag",unit:"entries",lines:{"":yu},minScale:100},{title:"Transactions",unit:"/s",lines:{commits:Ye("transactions.committed"),conflicts:Ye("transactions.conf\
licts")}},{title:"Write lock utilization",unit:"%",lines:{"":Ye("write_lock.held_time",10)},minScale:100,isLeaderOnly:!0},{title:"Waiting for the lock",unit:"wr\
iters",lines:{"":Ye("write_lock.wait_time",1e3)},isLeaderOnly:!0},{title:"Disk",unit:"MB",lines:{database:Rr("store.files.database_size","store.files.wal_size"),
log:Rr("store.files.raft_log_size")}},{title:"Memory",unit:"MB",lines:{"":Rr("process.resident_memory")}},{title:"CPU",unit:"% of a core",lines:{"":Ye("process.\
cpu_time",10)},minScale:100},...t?[{title:"Webhook backlog",unit:"entries",lines:{"":i},minScale:10}]:[]]}function wu({history:e,points:t,startMs:n,endMs:r}){let s=D.
value.find(c=>c.leader),i=o(w,{children:["Measured on ",s?o("a",{href:xe(s),children:"the leader"}):"the leader"]}),a=it.value||t.some(({interval:c})=>c&&wo(c)),
l={startMs:n,endMs:r,times:t.map(c=>c.atMs)};return o("div",{class:"charts",children:_u(e,r).map(({lines:c,isLeaderOnly:d,...u})=>{let p=Object.entries(c).map(([
f,m])=>({name:f,values:t.map(({interval:h})=>h&&(!d||wo(h))?m(h):NaN)}));return o(Xi,{...u,axis:l,lines:p,placeholder:d&&!a&&i})})})}function xu({points:e}){let t=Math.
max(e.length-6,e.findLastIndex(({interval:l})=>!l||!wo(l))+1),[n,r]=[e[t]?.interval?.before,e.at(-1)?.interval?.after],s=n&&r?ra({before:n,after:r}):[],i=s.reduce(
(l,c)=>l+c.ms,0);if(i===0)return null;let a=l=>l<10?l.toFixed(2):T(l);return o("div",{class:"stages",children:[o("h2",{children:["An average write takes ",a(i),
" ms"]}),o("ol",{children:s.map((l,c)=>o("li",{class:`s${c} ${l.ms<i*.08?"small":""}`,style:{flex:`${l.ms/i} 0 0`},title:`${a(l.ms)} ms ${l.name}`,children:[o("\
b",{children:a(l.ms)})," ",l.name]}))})]})}function sa(){let e=$r.value*6e4,t=Zi(e),n=He(),r=na(t?.values??[],n).filter(a=>a.atMs>=n-e),s=Date.parse(t?.values[0]?.
timestamp??""),i=Math.min(n-6e4,Math.max(n-e,s||0));return o(w,{children:[o("div",{class:"tabs ranges",role:"group","aria-label":"Time range",children:[vu.map(a=>o(
"button",{"aria-pressed":a===$r.value,onClick:()=>$r.value=a,children:a===60?"1 h":W(a*60)})),o("span",{class:"grow"}),o("span",{class:"faint",children:["Times \
in ",sn(n)]})]}),t&&o(wu,{history:t,points:r,startMs:i,endMs:n}),o(xu,{points:r})]})}function xo(e=Me.value){return qi({localId:P.value,leader:J.value,members:D.value,offlineSince:O.value,isStatusDenied:At.value,problems:e,lagOf:un,catchUpSeconds:Jn})}
function Pr(){let e=D.value.filter(t=>t.id!==P.value&&t.reachable&&t.api_addr);return e.length===0?null:o(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>o(w,{children:[n>0&&", ",o("a",{href:xe(t,location.hash),children:t.id})]})),"."]})}function So({page:e}){return!e||(location.hash||"#cluster")===`#${e}`?
null:o("a",{href:`#${e}`,children:["Open the ",e," page."]})}function Lr({health:e}){return e.otherProblems?.map(({level:t,title:n,text:r,page:s})=>o("p",{children:[
o("b",{class:t,children:n})," ",o(_t,{text:r})," ",o(So,{page:s})]}))}function Su(){if(!L.value)return null;let{disk:e}=L.value.store;return o("p",{"aria-live":"\
off",children:[Qi(L.value,Ve.value?"replica":"voter"),e&&` \xB7 ${K(e.free)} of disk space free on ${P.value}`]})}function ku(){let e=xo(),t=L.value?.store.open&&
!O.value&&!ln.value,n=`quorlited -node-id n2 -join ${L.value?.store.addr} data2`,r=D.value.length===1&&!e.level;return o("div",{class:`headline ${e.level} ${L.value?
"":"delayed"}`,children:[o("div",{role:"status",children:[o("h1",{children:e.title}),o("p",{children:[o(_t,{text:e.text})," ",o(So,{page:e.page}),e.showOtherConsoles&&
o(Pr,{})]}),e.faultTolerance&&o("p",{children:e.faultTolerance}),o(Lr,{health:e}),t&&o(Su,{}),t&&L.value?.store.jobs?.map(s=>o("p",{children:Ii(s)})),r&&o("p",{
class:"command",children:[o("code",{children:n}),o("button",{onClick:()=>V(n),children:"Copy"})]})]}),t&&J.value&&k("snapshot")&&o("div",{class:"actions",children:o(
"button",{class:"plain",onClick:yo,children:"Check consistency\u2026"})})]})}var ia=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.
raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],
["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function Tu({tree:e}){let t=[],n=(r,s)=>{if(s!==null&&typeof s==
"object"&&!Array.isArray(s))for(let[i,a]of Object.entries(s))n(r?`${r}.${i}`:i,a);else t.push([r,typeof s=="string"?s:JSON.stringify(s)])};return n("",e),o("dl",
{children:t.map(([r,s])=>o("div",{children:[o("dt",{children:r}),o("dd",{children:s||"\u2013"})]}))})}function Cu(){let[e,t]=y(""),n=L.value;if(!n)return null;let r=JSON.
stringify(n,null,2),s=ia.find(([i])=>i===e);return o("section",{class:"more",children:[o("p",{children:[o("span",{class:"faint",children:["Details for ",P.value]}),
[...ia.map(([i])=>i),"Status as JSON"].map(i=>o("button",{class:"link","aria-expanded":e===i,onClick:()=>t(e===i?"":i),children:i}))]}),s&&o(Tu,{tree:s[1](n)}),
e==="Status as JSON"&&o(w,{children:[o("button",{class:"plain",onClick:()=>V(r),children:"Copy"}),o("pre",{tabIndex:0,children:r})]})]})}function aa(e,{percent:t,
seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${W(n)} left`}`}function Eu(){let{verification:e,hashing:t}=L.value?.store.divergence??{},n=t?` \xB7 ${aa(
"hashing",t)}`:"";return e?.running?` \xB7 ${aa("consistency check",e.running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 c\
onsistency checked ${W(e.age_seconds)} ago${n}`:n}function la(){let e=L.value,t=e?.store.raft;return o("section",{class:`page cluster ${O.value?"stale":""}`,children:[
o(ku,{}),e?.store.open&&o(w,{children:[!ln.value&&o(Gi,{}),o("div",{class:"part",children:[o("h2",{children:P.value}),o("span",{class:"soft",children:["up ",W(bo(
e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft"," ",e.store.addr," \xB7 term ",t?.term,Eu()]})]}),o(sa,{}),o(Cu,{})]})]})}var $u=1e8;function Sn(e,t){return de(`Download ${t}`,async n=>{let r=new AbortController,s=()=>r.abort(new Error("Canceled."));n({text:"Preparing the backup\u2026",
cancel:s});let a=Gn.value>$u&&"showSaveFilePicker"in window&&await showSaveFilePicker({suggestedName:t}),l=await G(e,{signal:r.signal}),c=Number(l.headers.get("\
content-length")),d=0,u=new TransformStream({transform(f,m){d+=f.length,n({text:`${K(d)} received\u2026`,fraction:c?d/c:void 0,cancel:s}),m.enqueue(f)}}),p=l.body?.
pipeThrough(u);try{a?await p?.pipeTo(await a.createWritable()):Ut([await new Response(p).blob()],t)}catch(f){throw r.signal.throwIfAborted(),new Error(`The down\
load broke off after ${K(d)}: ${f.message}`)}return`${K(d)} saved.`})}var ko=class extends Error{constructor(n,r){super(n);this.isOutcomeUnknown=r}isOutcomeUnknown};async function kn(e,t,n,r){let s={};try{for await(let i of jn(await G(
e,t))){if(s=JSON.parse(i),s.detail&&!s.detail.applied&&r?.(i),!s.progress)continue;let{stage:a,bytes:l,total_bytes:c,index:d}=s.progress,u=c?` of ${K(c)}`:"",p=l?
`, ${K(l)}${u}`:d?`, entry ${T(d)}`:"";n({text:`Progress: ${a}${p}\u2026`})}}catch(i){if(![$t,TypeError,SyntaxError].some(a=>i instanceof a))throw i}if(s.result)
return s.result;throw new ko(s.error??"The connection to the node was lost.",!s.error||s.code==="outcome_unknown")}async function To(e,t,n){try{return await kn(
e,{method:"POST"},t,n)}catch(r){let i=(r instanceof ko?r.isOutcomeUnknown:st(r))?"It either took effect completely or not at all. Check the data before you repe\
at it.":"No changes were made.";throw new Error(`${r.message}
${i}`)}}function Tn(e){let[t,n]=y({});return $(()=>{if(!e)return;let r=new AbortController,s=i=>r.signal.aborted||n({...i,request:e});return kn(e.path,{signal:r.
signal},({text:i})=>s({progress:i})).then(i=>s({result:i}),i=>s({error:i.message})),()=>r.abort()},[e]),e?t.request===e?t:{progress:"Reading the log archive\u2026"}:
{}}function ca(e,t){let n=s=>Math.abs(Date.parse(s)-t),r=null;for(let{from:s,until:i}of e){if(Date.parse(s)<t&&t<Date.parse(i))return new Date(t).toISOString();for(let a of[
s,i])(r===null||n(a)<=n(r))&&(r=a)}return r}function ua({listing:e,selectedMs:t,selectTime:n}){let r=e.histories.find(({is_own:f})=>f)??e.histories.find(({id:f})=>f===e.default?.history),s=r?.ranges[0],i=r?.
ranges.at(-1);if(!r||!s||!i)return null;let a=Date.parse(s.from),l=Date.parse(i.until),c=Math.max(1,l-a),d=f=>Math.min(1,Math.max(0,(f-a)/c))*100,u=e.backups.filter(
f=>f.history===r.id&&!f.is_missing);return o("div",{"aria-hidden":"true",children:[o("div",{class:"timeline",onClick:f=>{let m=f.currentTarget.getBoundingClientRect(),
h=Math.round(a+(f.clientX-m.left)/m.width*c),b=ca(r.ranges,h);b&&n(b)},children:[r.gaps.map(f=>{let m=Date.parse(f.from),h=Date.parse(f.until),b=`Not restorable\
 between ${N(m)} and ${N(h)}`;return o("span",{class:"gap",title:b,style:{left:`${d(m)}%`,right:`${100-d(h)}%`}})}),u.map(f=>o("i",{title:`Backup ${f.label}`,style:{
left:`${d(Date.parse(f.time))}%`}})),t!==void 0&&o("b",{style:{left:`${d(t)}%`}})]}),o("p",{class:"ends soft",children:[o("span",{children:N(a)}),o("span",{children:[
"Ticks are backups.",r.gaps.length>0&&" Hatched times cannot be restored."]}),o("span",{children:N(l)})]})]})}var Ru={new_ids:"Give new IDs to rows whose IDs were reused",skip_conflicts:"Skip conflicts, and keep the later values"},Mr="undo-details.jsonl";function da({rows_inserted:e,
rows_updated:t,rows_deleted:n}){return e+t+n===0?"changed no rows, ignored":`inserted ${E(e,"row")}, updated ${T(t)}, deleted ${T(n)}`}function Pu({report:e}){return o(
w,{children:[e.entries.map(t=>o("p",{children:[o("span",{class:"soft",children:["Entry ",t.index,t.time&&` at ${N(t.time)}`,t.user&&` by ${t.user}`," (",da(t),"\
)"]}),o("code",{children:t.sql})]})),o("p",{class:"soft",children:[e.conflicts.length>0?"Apart from the conflicts, the":"The"," undo would make these changes:"]}),
e.tables.map(t=>o(w,{children:[o("p",{children:[o("b",{children:t.name}),"insert ",E(t.rows_inserted,"row"),", update ",T(t.rows_updated),", delete"," ",T(t.rows_deleted),
t.rows_renumbered>0&&`, assign ${E(t.rows_renumbered,"new ID")}`]}),t.samples.map(n=>o("p",{class:"soft",children:o("code",{children:n})}))]})),e.conflicts.map(
({table:t,kind:n,rows:r,examples:s})=>o("p",{class:"warn",children:["Conflict in ",t," (",n.replaceAll("_"," "),"): ",E(r,"row"),", e.g. ",s.join(", ")]})),e.unmatched_statements?.
map(t=>o("p",{class:"warn",children:["No rows matched in ",o("code",{children:t})]})),e.warnings.map(t=>o("p",{class:"warn",children:["Warning: ",t]})),e.notes.
map(t=>o("p",{class:"soft",children:["Note: ",t]}))]})}async function Lu(e,t){let n=[];try{let r=await To(e,t,a=>n.push(`${a}
`)),s=r.tables.map(a=>`${a.name}: ${da(a)}`),i=n.length>0?[`${Mr} lists the new IDs and the skipped rows.`]:[];return["The undo made these changes:",...s,...r.warnings,
...i].join(`
`)}finally{n.length>0&&Ut(n,Mr),B()}}function ma({positions:e,onStart:t}){let n=e.length===1?`Undo entry ${e[0]}`:`Undo ${e.length} entries`,r=e.length===1?"thi\
s write":"these writes",[s,i]=y([]),a=[`/quorlite/undo?${new URLSearchParams({entry:e.join(",")})}`,...s].join("&"),{progress:l,error:c,result:d}=Tn(fe(()=>({path:a}),
[a])),u=()=>{let m=d?.unmatched_statements!==void 0,h=m?`${a}&confirm`:a;j.value={title:`${n}?`,lines:[`This reverts the rows that ${r} changed, and keeps all o\
ther writes.`,s.length>0?`The undo is atomic. Your browser saves the new IDs and the skipped rows as ${Mr}.`:"The undo is atomic, and is rejected if a later wri\
te conflicts with it.",...m?["It can bring back what the listed statements were meant to delete or change."]:[]],request:{method:"POST",path:h},confirmLabel:"Un\
do",kind:"danger",run:async()=>{de(n,b=>Lu(h,b)),t()}}},p=m=>i(s.includes(m)?s.filter(h=>h!==m):[...s,m]),f=m=>s.includes(m)||(m==="new_ids"?d?.conflicts.some(({
kind:h})=>h==="reused_id"):d?.required_flag);return o("section",{class:"restore-point","aria-label":"Undo",children:[o("h3",{children:n}),o("div",{role:"status",
children:[l&&o("p",{class:"soft",children:l}),d&&o(Pu,{report:d})]}),Object.entries(Ru).map(([m,h])=>o("p",{hidden:!f(m),children:o("label",{class:"pick",children:[
o("input",{type:"checkbox",checked:s.includes(m),onChange:()=>p(m)})," ",h]})})),d&&!k("load")&&o("p",{class:"soft",children:"An undo requires the load permissi\
on."}),d&&k("load")&&o("p",{children:o("button",{class:"plain",disabled:d.required_flag!==null||ve.value,onClick:u,children:["Undo ",r,"\u2026"]})}),c&&o("p",{class:"\
error",role:"alert",children:c})]})}var pa=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),fa=e=>({at:e,description:`at ${N(
e)}`,time:Date.parse(e)}),Ar=(e,t)=>`/quorlite/restore/tables?${new URLSearchParams({tables:t,at:e})}`,ha=e=>[`insert ${E(e.rows_inserted,"row")}`,`update ${T(e.
rows_updated)}`,`delete ${T(e.rows_deleted)}`,...e.schema_changes].join(", ");function Mu({plan:e,addTable:t}){return o(w,{children:[e.tables.map(n=>o("p",{children:[
o("b",{children:n.name}),ha(n)]})),e.foreign_key_violations.map(({table:n,parent:r,rows:s})=>o("p",{class:"warn",children:["The restore leaves ",E(s,"row")," in\
 ",n," without a parent row in ",r,". To keep later rows, restore a copy with ",o("code",{children:"quorlite restore tables --suffix _old"})," instead."]})),e.warnings.
map(n=>o("p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>o("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>o("p",{children:["Child\
 table ",n.name," may need a restore too: ",E(n.rows_inserted,"row")," missing,"," ",T(n.rows_updated)," changed.",n.schema_changes.length>0&&` Restoring it wou\
ld ${n.schema_changes.join(", ")}.`,o("button",{class:"plain",onClick:()=>t(n.name),children:["Add ",n.name]})]}))]})}function Au({restorePoint:e}){let[t,n]=y(""),
[r,s]=y(null),i=Ar(e.at,t),{progress:a,error:l,result:c}=Tn(r?.path===i?r:null),d=p=>{n(`${t}, ${p}`),s({path:Ar(e.at,`${t}, ${p}`)})},u=p=>{let f=p.tables.map(
h=>h.name).join(", "),m=Ar(p.restore_point.at,t);j.value={title:`Restore ${f}?`,lines:[`This restores the state ${e.description}. All later changes to ${f} are \
lost.`,"The restore is atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:m},confirmLabel:"Restore",kind:"\
danger",run:async()=>{s(null),de(`Restore ${f}`,async h=>{let b=await To(m,h);B();let S=b.tables.map(g=>`${g.name}: ${ha(g)}`),_=b.foreign_key_violations.map(({
table:g,rows:C})=>`${g}: ${E(C,"row")} without a parent row`);return[`Restored ${f} to the state ${e.description}.`,...S,..._,...b.warnings].join(`
`)})}}};return o("section",{class:"restore-point","aria-label":"Restore point",children:[o("h3",{children:["The database ",e.description]}),o("p",{children:[o("\
button",{class:"main",onClick:()=>Sn(`/db/backup?at=${encodeURIComponent(e.at)}`,"before.sqlite3"),children:"Download database"}),o("span",{class:"soft",children:"\
or restore tables:"}),o("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",size:40,value:t,onInput:p=>n(p.currentTarget.value)}),
o("datalist",{id:"past-tables",children:(q.value?.tables??[]).filter(p=>p.type==="table").map(p=>o("option",{value:p.name}))}),o("button",{class:"plain",disabled:!t.
trim()||!!a,onClick:()=>s({path:i}),children:"Preview"}),k("load")&&o("button",{class:"plain",disabled:!c||ve.value,onClick:()=>c&&u(c),children:"Restore\u2026"})]}),
o("div",{role:"status",children:[a&&o("p",{class:"soft",children:a}),!a&&!c&&!l&&o("p",{class:"soft",children:t.trim()?"Click Preview to see what would change. \
A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),c&&!k("load")&&o("p",{class:"soft",children:"\
Restoring tables requires the load permission."}),c&&o("p",{class:"soft",children:"The restore would make these changes:"}),c&&o(Mu,{plan:c,addTable:d})]}),l&&o(
"p",{class:"error",role:"alert",children:l})]})}function ga({listing:e}){let[t,n]=y(null),{progress:r,error:s,result:i}=Tn(t),[a,l]=y(""),[c,d]=y(""),[u,p]=y(null),
f=u?.kind==="restore"?u.point:null,m=u?.kind==="undo"?u.positions:[],h=v=>p(v.length>0?{kind:"undo",positions:v}:null),b=v=>h(m.includes(v)?m.filter(Se=>Se!==v):
[...m,v]),S=v=>p({kind:"restore",point:v}),_=()=>{let v=new URLSearchParams({contains:a});c&&v.set("at",new Date(c).toISOString()),n({path:`/quorlite/archive?${v}\
&progress`})},g=v=>{S(fa(v)),d(Pt(Date.parse(v)))},C=i?.entries??[];return o("section",{class:"archive",children:[o("h2",{children:"Point-in-time recovery"}),e&&
o(ua,{listing:e,selectedMs:f?.time,selectTime:g}),o("form",{onSubmit:v=>{v.preventDefault(),_()},children:[o("label",{children:["Statements containing"," ",o("i\
nput",{placeholder:"DELETE FROM customers",value:a,onInput:v=>l(v.currentTarget.value)})]}),o("label",{children:["in the hour before"," ",o("input",{type:"datet\
ime-local",step:"1",value:c,onInput:v=>d(v.currentTarget.value)})," ",sn(Date.parse(c)||He())]}),o("button",{class:"plain",children:"Find"}),o("button",{type:"b\
utton",class:"plain",disabled:!c,onClick:()=>S(fa(new Date(c).toISOString())),children:"Use this time"})]}),s&&o("p",{class:"error",role:"alert",children:s}),o(
"div",{role:"status",children:[!t&&o("p",{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),r&&o("p",{
class:"soft",children:r}),i&&C.length===0&&o("p",{class:"soft",children:"No matching statements in that hour."})]}),i?.gaps.map(({message:v})=>o("p",{class:"war\
n",children:["Warning: ",v]})),C.length>0&&o("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[C.toReversed().map(v=>o("li",{children:[
o("span",{class:"num",children:[m.length>0&&o("input",{type:"checkbox","aria-label":`Include entry ${v.position} in the undo`,checked:m.includes(v.position),onChange:()=>b(
v.position)})," ",N(v.time)]}),o("code",{children:[v.user&&o("span",{class:"soft",children:["(by ",v.user,") "]}),v.has_error&&o("b",{class:"failed",children:"R\
eturned an error"})," ",v.text]}),o("button",{"aria-pressed":m.includes(v.position),onClick:()=>h(m.includes(v.position)?[]:[v.position]),children:"Undo\u2026"}),
o("button",{"aria-pressed":f?.at===pa(v).at,onClick:()=>S(pa(v)),children:"Before this\u2026"})]})),i?.has_more&&o("li",{class:"soft",children:"There are older \
entries. Narrow the search or choose an earlier time."})]}),m.length>0&&o(ma,{positions:m,onStart:()=>p(null)},m.join()),f&&o(Au,{restorePoint:f})]})}var Co="/quorlite/backups",Nu=15e3;function ba({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${N(n.time)} can be re\
stored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Du({ranges:e,gaps:t}){let n=e[0],r=e.at(-1);if(!n||!r)return"";let s=t.length>0?
`, except for ${E(t.length,"gap")}`:"";return`Restorable from ${N(n.from)} to ${N(r.until)}${s}.`}function Ou({history:e}){let{id:t,state:n,is_own:r,is_foreign:s,
bytes:i,last_write:a}=e,l=[r&&"this cluster",s&&"files without a manifest",n==="retired"&&"retired",a&&`last write at ${N(a)}`,K(i)];return o(w,{children:["Hist\
ory ",o("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function Iu({listing:e,showsNames:t}){let n=e.histories.length>1;return o("div",{class:"\
scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:o("table",{children:[o("thead",{children:o("tr",{children:[o("th",{children:"\
Time"}),t&&o("th",{children:"Name"}),n&&o("th",{children:"History"}),o("th",{children:"Kind"}),o("th",{class:"num",children:"Size"}),o("td",{})]})}),o("tbody",{
children:e.backups.toReversed().map(r=>o("tr",{children:[o("td",{children:o("code",{title:N(r.time),children:r.label})}),t&&o("td",{class:"long",children:o("cod\
e",{children:r.name})}),n&&o("td",{class:"long",children:o("code",{children:r.history})}),o("td",{children:[r.kind,r.is_missing&&o("span",{class:"warning",children:"\
, missing"}),r.is_suspect&&o("span",{class:"warning",children:", suspect"})]}),o("td",{class:"num",children:K(r.bytes)}),o("td",{class:"num",children:o("button",
{disabled:ve.value,"aria-label":`Verify backup ${r.label}`,onClick:()=>va(r),children:"Verify"})})]},r.name))})]})})}function va(e){return de("Restore drill",async t=>{
let n=new AbortController,r=()=>n.abort(new Error("Canceled.")),s=`${Co}/verify${e?`?${new URLSearchParams({name:e.name})}`:""}`,i=await kn(s,{method:"POST",signal:n.
signal},a=>t({...a,cancel:r}));if(!i.is_valid)throw new Error(ba(i));return ba(i)})}async function qu(e){let{index:t}=await kn(Co,{method:"POST"},e);return t===
null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."}function Uu(){j.value={title:"Back up the\
 database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled backup, it can expire earlier backups."],request:{method:"P\
OST",path:Co},confirmLabel:"Back up",kind:"main",run:async()=>{de("Backup",qu)}}}function ya(){let{data:e,error:t,reload:n}=Nt(Co,Nu),r=ve.value;return $(()=>r?
n:void 0,[r]),o(w,{children:[o(Nr,{listing:e,error:t}),o(ga,{listing:e})]})}function Nr({listing:e,error:t}){let[n,r]=y(!1),s=ve.value;return o("section",{class:"\
automatic",children:[o("div",{class:"toolbar",children:[o("h2",{children:"Automatic backups"}),k("backup")&&o(w,{children:[o("label",{children:[o("input",{type:"\
checkbox",checked:n,onChange:i=>r(i.currentTarget.checked)})," ","Show names"]}),o("button",{class:"plain",disabled:s,onClick:()=>va(),children:"Verify latest"})]}),
k("snapshot")&&o("button",{class:"plain",disabled:s,onClick:Uu,children:"Back up now\u2026"})]}),e&&e.backups.length>0&&o(Iu,{listing:e,showsNames:n}),e&&o("p",
{class:"soft",children:[e.backups.length>0?E(e.backups.length,"backup"):"There is no backup"," at"," ",e.destination,".",e.backups.some(i=>i.kind==="extra")&&" \
The leader takes an extra backup when a restore would need one, e.g. as the start of the log archive."]}),e?.histories.map(i=>o("p",{children:[e.histories.length>
1&&o(Ou,{history:i}),Du(i)]},i.id)),e?.default&&e.histories.length>1&&o("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,
"."]}),e?.no_default_reason&&e.histories.length>0&&!Qn("backup_conflict")&&o("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),
!k("snapshot")&&o("p",{class:"soft",children:"Taking a backup requires the snapshot permission."}),!k("backup")&&o("p",{class:"soft",children:"Listing and verif\
ying backups, and point-in-time recovery, require the backup permission."}),t&&!O.value&&o("p",{class:"error",role:"alert",children:t})]})}async function _a(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,r=new TextDecoder().
decode(n?await Bu(e):t);if(r.startsWith("PGDMP")||r.startsWith("toc.dat\0")||n&&r.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(r==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function Bu(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Dr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function wa(e,t,n,r){return new Promise((s,i)=>{let a=new XMLHttpRequest;
a.open("POST",Rt(n)),a.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain");for(let[c,d]of Object.entries(Yo()))a.setRequestHeader(
c,d);let l=Date.now();a.upload.onprogress=({loaded:c,total:d})=>{let u=(Date.now()-l)*(d-c)/c/1e3,p=`${K(c)} of ${K(d)}, about ${W(u)} left`;r({text:p,fraction:c/
d,cancel:c<d?()=>a.abort():void 0})},a.upload.onload=()=>r({text:`Uploaded ${K(e.size)}. Validating\u2026`}),a.onerror=()=>i(new Error("The connection to the no\
de was lost. Check whether the data was restored before you retry.")),a.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),a.onload=()=>{
let c=a.responseText.trim();if(!Xo(a.status,a.getResponseHeader("content-type")))return i(Zo(a.status,c));let d=Hu(c);return d?i(new Error(d)):s()},a.send(e)})}
function Hu(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(r=>r.error)?.error}var Or=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function Fu(e){if(!e&&Ve.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=L.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${N(t)}.`:""}`};let n=Ps(e.upload_destination??""),r=e.upload_interval??
"",s=`The leader uploads a backup to ${n} every ${W(bo(r))}.`,{archive:i}=e;if(i?.last_error)return{level:"warn",title:`The log archive is behind${i.recoverable_until?
`: it ends at ${N(i.recoverable_until)}`:""}.`,text:`${i.last_error}. ${s}`};if(i?.recoverable_until&&!e.last_error){let u=(He()-Date.parse(i.recoverable_until))/
1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${W(u)} ago. The leader archives every write to ${n}.`}}
let a=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${a>0?`; the last successful backup was at ${N(a)}`:""}\
.`,text:`${e.last_error}. ${s}`};if(!(a>0))return{level:"warn",title:"No backup has been reported yet.",text:s};let l=(He()-a)/1e3,c=(L.value?.store.raft?.applied_index??
0)-Number(e.last_index??0),d=c>0?`${E(c,"log entry has","log entries have")} been written since the last backup.`:"Nothing has been written since the last backu\
p.";return{level:e.overdue?"warn":"",title:`Backed up ${W(l)} ago.`,text:`${s} ${d}`}}function zt({group:e,label:t,description:n,onChange:r,...s}){return o("lab\
el",{class:"choice",children:[o("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...s,onChange:i=>r(i.currentTarget.checked)}),o("b",{children:t}),o("span",
{children:n})]})}function Wu({tables:e,setTables:t}){return o("fieldset",{class:"tables",children:[o("legend",{children:"Only these tables"}),(q.value?.tables??
[]).filter(n=>n.type==="table").map(({name:n})=>o("label",{children:[o("input",{type:"checkbox",checked:e.includes(n),onChange:r=>t(r.currentTarget.checked?[...e,
n]:e.filter(s=>s!==n))})," ",n]}))]})}function Ku(){let[e,t]=y("sqlite3"),[n,r]=y({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[s,i]=y([]),a=m=>({checked:n[m],onChange:h=>r(
{...n,[m]:h})}),l=Gn.value,c=[n.vacuum?"vacuum":n.deleteMode&&"fmt=delete"],d=["fmt=sql",s.length>0&&`tables=${s.map(encodeURIComponent).join()}`],u=[...e==="sq\
l"?d:c,n.gzip&&"compress",n.local&&"noleader"].filter(Boolean),p=`backup.${e}${n.gzip?".gz":""}`,f=`/db/backup${u.length?`?${u.join("&")}`:""}`;return o("sectio\
n",{children:[o("h2",{children:"Download"}),o(zt,{group:"format",label:"SQLite file",description:l?`${K(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sq\
lite3")}),o(zt,{group:"format",label:"SQL text",description:s.length>0?`only ${E(s.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),o("d\
etails",{children:[o("summary",{children:"More options"}),e==="sql"?o(Wu,{tables:s,setTables:i}):o(w,{children:[o(zt,{label:"Vacuum",description:"smaller; needs\
 disk space for a second copy on the node",...a("vacuum")}),o(zt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...a("delet\
eMode"),checked:n.deleteMode||n.vacuum,disabled:n.vacuum})]}),o(zt,{label:"gzip",description:"decompress the file before you restore it",...a("gzip")}),o(zt,{label:"\
From this node",description:"bypasses the leader; may be missing the latest writes",...a("local")})]}),o("p",{children:o("button",{class:"main",onClick:()=>Sn(f,
p),children:"Download"})})]})}function Vu(){let[e,t]=y(""),[n,r]=y(!1),s=I(null),i=D.value.length,a=(d,u)=>de(`Upload ${d.name}`,async p=>(await wa(d,u,Dr(u,i),
p),B(),u==="SQL text"?`Executed ${d.name}.`:`Restored the database from ${d.name}.`)),l=async d=>{if(t(""),!!d)try{let u=await _a(d),p=i===1?"this node":i?`all ${i}\
 nodes`:"all nodes";j.value={title:u==="SQL text"?`Run ${d.name}?`:`Replace the database with ${d.name}?`,lines:[u==="SQL text"?`The script runs atomically on ${p}\
. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${p}.`,...u==="SQLite file"?["If there is a -wal or -journal file nex\
t to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],o(w,{children:[o("button",{class:"link",onClick:()=>Sn("/db/backup","before\
.sqlite3"),children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Dr(u,i),body:`@${d.name}`},confirmLabel:u==="SQL text"?
"Run script":"Replace",kind:"danger",run:async()=>{if(ve.value)throw new Error("Wait until the running download or operation has ended.");a(d,u)}}}catch(u){t(u.
message)}};return o("section",{children:[o("h2",{children:"Restore from a file"}),o("div",{class:`upload drop ${n?"over":""}`,onDragOver:d=>{d.preventDefault(),
r(!0)},onDragLeave:()=>r(!1),onDrop:d=>{d.preventDefault(),r(!1),l(d.dataTransfer?.files[0])},children:[o("p",{children:[o("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),o("button",{class:"plain",onClick:()=>s.current?.click(),children:"Choose a file\u2026"})]}),o("input",{ref:s,type:"file",hidden:!0,
"aria-label":"File to load",onChange:d=>{l(d.currentTarget.files?.[0]),d.currentTarget.value=""}})]}),e&&o("p",{class:"error",role:"alert",children:e}),o("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on"," ",i===1?"this node":i?`all ${T(i)} nodes`:"\
all nodes","."]})]})}function xa(){$(()=>{B()},[]);let e=Sr(Me.value.filter(Or))??Fu(L.value?.auto_backups),t=L.value!==null&&!L.value.auto_backups,n=D.value.find(
s=>s.voter&&s.reachable),r=`quorlite backup download backup.sqlite3 --host ${Rt("/").slice(0,-1)}`;return o("section",{class:"page backup",children:[o("div",{class:`\
headline ${e.level}`,children:o("div",{role:"status",children:[o("h1",{children:L.value?e.title:"Backup"}),o("p",{children:L.value&&o(_t,{text:e.text})}),At.value&&
o("p",{children:"Automatic backups and point-in-time recovery require the status permission."}),o(Lr,{health:e}),t&&Ve.value&&n&&o("p",{children:o("a",{href:xe(
n,"#backup"),children:["Open this page on ",n.id]})}),t&&!Ve.value&&o("p",{class:"command",children:[o("code",{children:r}),o("button",{onClick:()=>V(r),children:"\
Copy"})]})]})}),L.value?.auto_backups&&(k("backup")?o(ya,{}):o(Nr,{listing:null})),o("div",{class:"pair",children:[k("backup")?o(Ku,{}):o("p",{class:"soft",children:"\
Downloading backups requires the backup permission."}),k("load")?o(Vu,{}):o("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var Cn=200,wt=x(new Map),Eo="200ms",ju=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function Gt(e){if(e.type!=="t\
able")return[];let t=pn(e),n=t.map(i=>e.columns.find(a=>a.name===i));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(i=>i?.notNull)?
t.map(F):[ju(e)]}function xt(e,t){return Zn(e)?oe(e):e instanceof ge&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function Sa(e,t,n,r){let s=Gt(e),
i=e.columns.map(g=>F(g.name)),a=n?.offset??0,l=s.length>0&&n?.direction==="newer",c=[],d=t.trim()?[`(${t}
)`]:[],u=g=>g.length===1?g[0]:`(${g.join(", ")})`;n&&s.length&&d.push(`${u(s)} ${l?">":"<"} ${u(n.key.map(g=>xt(g,c)))}`);let p=s.length?` ORDER BY ${s.map(g=>`${g}\
 ${l?"ASC":"DESC"}`).join(", ")}`:"",f=d.length?` WHERE ${d.join(" AND ")}`:"",m=`SELECT ${[...s,...i].join(", ")||"*"} FROM ${F(e.name)}${f}${p} LIMIT ${Cn+1} \
OFFSET ${s.length?0:a}`,[h]=await De([{sql:m,values:c}],`&level=${r}`),b=(h?.rows??[]).map(g=>({key:g.slice(0,s.length),cells:g.slice(s.length)})),S=b.length>Cn,
_=b.slice(0,Cn);return l&&_.reverse(),{table:e,offset:a,rows:_,hasNewer:l?S:a>0,hasOlder:l||S}}async function Ir(e,t="",n=""){let r=t.trim()?` WHERE (${t}
)`:"",s=`&level=none${n&&`&db_timeout=${n}`}`,a=(await De([{sql:`SELECT count(*) FROM ${F(e.name)}${r}`}],s).catch(()=>[]))[0]?.rows[0]?.[0]??null;return be(a)?
Number(a):null}async function En(e,t=""){if(e.type!=="table")return;let n=await Ir(e,"",t);wt.value=new Map(wt.value).set(e.name,n)}var ae=x(new Map),$n=new Set,qr=(e=null,t=null)=>oe(e)===oe(t),ka=(e,t)=>JSON.stringify([e.name,...t.key.map(oe)]),Rn=(e,t)=>ae.value.get(ka(e,t)),Qt=e=>[...ae.
value.values()].filter(t=>t.table===e);function St(e){let t=([r,s])=>$n.has(e.id)||!qr(s,e.seen.get(r)),n=new Map([...e.changes].filter(t));!e.isDeleted&&n.size===
0?Jt([e]):ae.value=new Map(ae.value).set(e.id,{...e,changes:n})}function Jt(e){let t=new Map(ae.value);for(let n of e)t.delete(n.id);ae.value=t}function Ta(e,t,n){
let r=new Map(e.columns.map(({name:l},c)=>[l,t.cells[c]??null])),s=Gt(e),i=Rn(e,t)??{id:ka(e,t),table:e.name,conflictClause:to(e),key:new Map(s.map((l,c)=>[l,t.
key[c]??null])),isKeyRowid:s.join()!==pn(e).map(F).join(),seen:r,changes:new Map,isDeleted:!1},a=new Map(i.seen);for(let l of n)i.changes.has(l)||a.set(l,r.get(
l)??null);return{...i,seen:a}}function Ur(e,t,n,r){let s=Ta(e,t,[n]);St({...s,changes:new Map(s.changes).set(n,r),isDeleted:!1})}function Ca(e,t){let n=Ta(e,t,e.
columns.map(r=>r.name));St({...n,isDeleted:!n.isDeleted})}function $o(e,t,n){let r=Rn(e,t)?.changes.get(e.columns[n]?.name??"");return r===void 0?t.cells[n]??null:
r}var Ro=e=>[...(e.isDeleted||e.isKeyRowid?e.seen:e.changes).keys()];function Po(e,t=xt){let n=[],s=(e.isDeleted?[]:[...e.changes]).map(([c,d])=>`${F(c)} = ${t(
d,n)}`),i=[...e.key].map(([c,d])=>`${c} = ${t(d,n)}`);for(let c of Ro(e)){let d=e.seen.get(c)??null;typeof d=="string"?i.push(`${F(c)} IS ${t(d,n)} COLLATE BINA\
RY`):e.key.has(F(c))||i.push(`${F(c)} IS ${t(d,n)}`)}let a=F(e.table);return{sql:`${e.isDeleted?`DELETE FROM ${a}`:`UPDATE${e.conflictClause} ${a} SET ${s.join(
", ")}`} WHERE ${i.join(" AND ")}`,values:n,rows:1}}var Mo=new Set([""]);function Le(e,t=""){return Mo.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var Ea=2,zu=14,Lo=104,Gu=[8,175];function $a({
slot:e,isAbove:t,related:n,isCentered:r}){let s=r?92:Gu[e]??0,i=s+Lo/2+.5,a=r?i:e===0?116.5:171.5,[l,c,d]=t?[30,51,70]:[141,117,100],u=e===1&&!r;return o("a",{href:Le(
n.table),children:[o("path",{d:`M${i} ${l}V${c}H${a}V${d}`}),o("circle",{cx:t?i:a,cy:t?30.5:100.5,r:"3"}),o("rect",{x:s+.5,y:t?.5:141.5,width:Lo,height:"26",rx:"\
3"}),o("text",{x:s+Lo/2,y:t?18:159,"text-anchor":"middle",children:n.table}),o("text",{class:"on",x:u?i-4:i+4,y:t?46:134,"text-anchor":u?"end":"start",children:n.
on})]})}function Qu({table:e}){let t=e.foreignKeys.map(c=>({table:c.table,on:c.from.join(", ")})),n=c=>c.table===e.name,r=(q.value?.tables??[]).flatMap(c=>c===e?
[]:c.foreignKeys.filter(n).map(d=>({table:c.name,on:d.from.join(", ")})));if(t.length+r.length===0)return o("p",{class:"soft first",children:"None."});if([e.name,
...[...t,...r].flatMap(c=>[c.table,c.on])].some(c=>c.length>zu)||t.length>Ea||r.length>Ea)return o("ul",{class:"columns two",children:[t.map(c=>o("li",{children:[
o("b",{children:o(ee,{name:c.on})}),o("span",{children:["\u2192"," ",o("a",{href:Le(c.table),children:o(ee,{name:c.table})})]})]})),r.map(c=>o("li",{children:[o(
"b",{children:o("a",{href:Le(c.table),children:o(ee,{name:c.table})})}),o("span",{children:[c.on," \u2192 this table"]})]}))]});let[a,l]=[t.length?0:62,(r.length?
168:98)-(t.length?0:62)];return o("svg",{class:"relations",viewBox:`0 ${a} 288 ${l}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((c,d)=>o(
$a,{slot:d,isAbove:!0,related:c,isCentered:t.length===1})),r.map((c,d)=>o($a,{slot:d,isAbove:!1,related:c,isCentered:r.length===1})),o("g",{class:"here",children:[
o("rect",{x:"92.5",y:"70.5",width:Lo,height:"26",rx:"3"}),o("text",{x:"144",y:"88","text-anchor":"middle",children:e.name})]})]})}function Ao({table:e}){let[t,n]=y(
!1),r=i=>{let a=e.columns.find(u=>u.name===i),l=e.foreignKeys.find(u=>u.from.includes(i)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===1&&u.columns[0]===
i&&!a?.key);return[...[a?.key&&"primary key",a?.notNull&&!a.key&&"not null",c&&"unique",a?.generated&&"generated",a?.default&&`default ${a.default}`].filter(Boolean),
l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},s=e.indexes.filter(i=>i.isExplicit);return o("aside",{class:"structure","aria-label":`Structure of ${e.name}`,
tabIndex:0,children:[o("h2",{children:"Foreign keys"}),o(Qu,{table:e}),o("h2",{children:"Columns"}),o("ul",{class:"columns",children:e.columns.map(i=>o("li",{children:[
o("b",{children:o(ee,{name:i.name})}),o("span",{children:i.type}),o("span",{title:r(i.name),children:r(i.name)})]}))}),s.length>0&&o("h2",{children:"Indexes"}),
o("ul",{class:"columns two",children:s.map(i=>o("li",{children:[o("b",{children:o(ee,{name:i.name})}),o("span",{children:[i.columns.join(", "),i.unique&&", uniq\
ue"]})]}))}),e.triggers.length>0&&o("h2",{children:"Triggers"}),o("ul",{class:"columns two",children:e.triggers.map(i=>o("li",{children:[o("b",{children:o(ee,{name:i.
name})}),o("span",{title:i.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(i.sql)?.[0].toLowerCase()??""})]}))}),o(
"p",{hidden:!e.sql,children:o("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&o(w,{children:[
o("pre",{class:"create",children:e.sql}),o("button",{class:"plain",onClick:()=>V(e.sql),children:"Copy"})]})]})}function Ra({box:e,text:t,onChange:n,onClose:r}){let s=I(null),[i,a]=y(""),l=I(!1);Te(()=>{s.current?.focus(),s.current?.setSelectionRange(t.includes(`
`)?t.length:0,t.length)},[]);let c=()=>{l.current=!0,r()},d=()=>{if(!(l.current||!s.current))try{s.current.value!==t&&n(s.current.value),c()}catch(m){a(m.message)}},
u=m=>{m.stopPropagation(),m.key==="Escape"&&c(),!(m.key!=="Enter"||m.shiftKey||m.isComposing)&&(m.preventDefault(),d())},p=Math.min(innerWidth,Math.max(t.includes(
`
`)||i?320:120,e.width)),f=Math.max(0,Math.min(e.left,innerWidth-p));return o("div",{class:"cell-field",style:{left:`${f}px`,top:`${e.top}px`,width:`${p}px`},children:[
o("textarea",{ref:s,class:"mono","aria-label":"New value",style:{maxHeight:`min(30vh, ${innerHeight-e.top-4}px)`},defaultValue:t,spellcheck:!1,onKeyDown:u,onBlur:d}),
i&&o("p",{role:"alert",children:i})]})}var Pa="\u240D",La=e=>ie(e).replaceAll("\r",Pa);function No({name:e,type:t},n,r=null){let s=ie(r).includes("\r")?n.replaceAll(Pa,"\r"):n;if((/char|clob|text/.test(
t)||/^(any|blob|)$/.test(t)&&typeof r=="string")&&!(r instanceof Uint8Array))return s;if(s.trim()==="")return null;let a=Bt(s);if(a===s&&/^(\w*int(eger)?\d*\b|real|floa|doub|dec|num|bool)/.
test(t))throw new Error(`Column ${e} needs a number, such as 12.5. To store text, enclose it in single quotes.`);return a}var Ju=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function Ma({table:e,close:t}){let[n,r]=y(new Map),[s,i]=y(""),a=I(Ne()),
l=e.columns.filter(d=>!d.generated),c=async()=>{let d=l.filter(p=>n.get(p.name)),u=[];try{let p=d.map(b=>xt(No(b,n.get(b.name)??""),u)),f=d.length?`(${d.map(b=>F(
b.name)).join(", ")}) VALUES (${p.join(", ")})`:"DEFAULT VALUES",m=`INSERT${to(e)} INTO ${F(e.name)} ${f}`,h=await Ot([{sql:m,values:u,rows:1}],a.current);Z(`1 \
row inserted at log index ${T(h)}.`),t(),B()}catch(p){p instanceof Ae||(a.current=Ne());let{message:f,cause:m}=p;i(m==="condition_failed"?"No row was inserted, \
e.g. because a trigger skipped it.":f)}};return o(Ee,{label:`Insert a row into ${e.name}`,class:"insert",onClose:t,children:[o("h2",{children:["Insert a row int\
o ",o(ee,{name:e.name})]}),o("form",{onSubmit:d=>{d.preventDefault(),c()},children:[o("div",{class:"fields",children:l.map((d,u)=>o("label",{children:[o("code",
{children:o(ee,{name:d.name})}),o("span",{class:"faint",children:d.type}),o("input",{autofocus:u===0,value:n.get(d.name)??"",placeholder:Ju(d),autocomplete:"off",
spellcheck:!1,onInput:p=>{r(new Map(n).set(d.name,p.currentTarget.value)),a.current=Ne()}})]}))}),s&&o("p",{class:"error",role:"alert",children:s}),o("button",{
type:"button",class:"plain",onClick:t,children:"Cancel"}),o("button",{class:"write",children:"Insert row"})]})]})}function Aa(e,t){let n=new Set,r=new Set,s=new Set([e]);for(let a of s)for(let l of t)for(let c of l.foreignKeys)c.table===a&&(c.onDelete==="CASCADE"?(n.add(l.name),
s.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&r.add(l.name));let i=[];return n.size>0&&i.push(`deletes all related rows in ${Ce([...n])}`),
r.size>0&&i.push(`resets the references in ${Ce([...r])}`),i.length>0?`The delete cascades: it also ${i.join(", and ")}.`:""}var Yu="A row was not found. A trigger or cascade may have changed or skipped it. Save one row at a time, or use SQL.",Pn=x(new Map);function Yt(e,t){if(!t.isRunning&&
!t.unconfirmed)for(let n of Qt(e))$n.delete(n.id);Pn.value=new Map(Pn.value).set(e,t)}function Na(e){Yt(e,{}),Jt(Qt(e)),B()}async function Br(e){let t=Pn.value.
get(e),{batch:n,key:r}=t?.unconfirmed??{batch:Qt(e),key:Ne()};if(!(t?.isRunning||A.value||n.length===0)){for(let s of n)$n.add(s.id);Yt(e,{isRunning:!0});try{let s=await Ot(
n.map(i=>Po(i)),r);n.forEach(Xu),Yt(e,{}),Z(`${E(n.length,"row")} changed at log index ${T(s)}.`)}catch(s){let{message:i,cause:a}=s;if(s instanceof Ae)return Yt(
e,{error:i,unconfirmed:{batch:n,key:r}});let l=a==="condition_failed";if(!(l&&await Zu(n).catch(()=>!1)))return Yt(e,{error:`${l?Yu:i}
No changes were saved.`});Yt(e,{})}await B()}}function Xu(e){$n.delete(e.id);let t=ae.value.get(e.id);!t||e.isDeleted&&t.isDeleted?Jt([e]):St({...t,seen:new Map(
[...t.seen,...e.changes]),conflict:void 0})}async function Zu(e){let t=e.map(s=>{let i=[],a=[...s.key].map(([c,d])=>`${c} = ${xt(d,i)}`).join(" AND ");return{sql:`\
SELECT ${Ro(s).map(F).join(", ")} FROM ${F(s.table)} WHERE ${a}`,values:i}}),n=await De(t,"&level=weak"),r=!1;for(let[s,i]of e.entries()){let a=n[s]?.rows[0],l=Ro(
i).map((u,p)=>[u,a?.[p]??null]),c=new Map(l.filter(([u,p])=>!qr(p,i.seen.get(u)))),d=a?c.size>0?c:void 0:null;r||=d!==void 0,St({...ae.value.get(i.id)??i,conflict:d})}
return r}function ed({edit:e}){let{key:t,seen:n,changes:r,conflict:s,isDeleted:i}=e,a=()=>St({...e,seen:new Map([...n,...s??[]]),conflict:void 0});return o("div",{class:"\
conflict",role:"group","aria-label":"Conflict",children:[o("div",{children:[o("b",{children:["Row ",[...t.values()].map(ie).join(", ")]})," ",!s&&"no longer exi\
sts.",[...s??[]].map(([l,c])=>o("div",{children:[l," was ",o("code",{children:oe(n.get(l)??null)})," and is now ",o("code",{children:oe(c)}),".",!i&&r.has(l)&&o(
w,{children:[" ","Your value is ",o("code",{children:oe(r.get(l)??null)}),"."]})]}))]}),s&&o("button",{class:"plain",onClick:a,children:"Keep my change"}),o("bu\
tton",{class:"plain",onClick:()=>Jt([e]),children:"Discard my change"})]})}function Do({table:e}){$(()=>{let u=p=>{(p.ctrlKey||p.metaKey)&&p.key==="Enter"&&!document.
querySelector("dialog[open]")&&Br(e)};return addEventListener("keydown",u),()=>removeEventListener("keydown",u)},[e]);let t=Qt(e);if(t.length===0)return null;let n=t.
some(u=>u.conflict!==void 0),{isRunning:r,error:s=n&&"Another client has changed these rows. No changes were saved."}=Pn.value.get(e)??{},i=t.reduce((u,p)=>u+(p.
isDeleted?0:p.changes.size),0),a=t.filter(u=>u.isDeleted).length,l=[i>0&&`${E(i,"cell")} changed`,a>0&&`${E(a,"row")} deleted`].filter(Boolean).join(", "),c=le()?
"If the cluster enforces foreign keys, the delete can cascade to other tables.":ut.value&&Aa(e,q.value?.tables??[]),d=A.value?"Commit or roll back the transacti\
on before you save.":(je.value||O.value)&&"Saving requires a reachable leader.";return o("section",{class:"pending","aria-label":"Unsaved changes",children:[o("\
header",{children:[o("b",{children:[l," (unsaved)"]}),o("span",{class:"grow"}),o("button",{disabled:r,onClick:()=>Na(e),children:"Discard"}),o("button",{class:"\
write",disabled:r||!!d,onClick:()=>Br(e),children:[r?"Saving\u2026":`Save ${E(t.length,"row")}`," ",o("kbd",{children:"Ctrl \u21B5"})]})]}),a>0&&c&&o("p",{class:"\
warning",role:"status",children:c}),o("pre",{tabIndex:0,children:Ks(t.map(u=>`${Po(u,oe).sql};`).join(`
`)).map((u,p)=>p%2===0?u:u.startsWith("'")?o("i",{children:u}):o("b",{children:u}))}),s&&o("p",{class:"error",role:"alert",children:s}),t.map(u=>u.conflict!==void 0&&
o(ed,{edit:u})),o("p",{children:d?`${d} Your changes are kept in this tab.`:"All changes are saved together. If another client has changed the same values, noth\
ing is saved."})]})}var td=64*1024;function Da(e,t,n){let r=`DROP ${e.toUpperCase()} ${F(t)}`,s=ct([dt(),{sql:r}]),i=Ne();j.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${E(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?oo():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:s},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
run:async()=>{await Ot([{sql:r}],i),Z(`Dropped ${t}.`),e!=="index"&&(location.hash="data"),await B()}}}function nd({table:e,filter:t}){let[n,r]=y(!1),[s,i]=y(!1),
a=wt.value.get(e.name),l=k("execute"),c=l&&!A.value,d=e.type==="view"?"view":"table",u=[{name:"Copy CREATE statement",run:()=>{V(e.sql)}},...c?e.indexes.filter(
f=>f.isExplicit).map(f=>({name:`Drop index ${f.name}\u2026`,red:!0,run:()=>Da("index",f.name,null)})):[],...c?[{name:`Drop ${d}\u2026`,red:!0,run:()=>Da(d,e.name,
a)}]:[]],p=()=>vt(`SELECT ${e.columns.map(f=>F(f.name)).join(", ")}
FROM ${F(e.name)}${t?`
WHERE ${t}`:""}
LIMIT 100;`);return o("header",{children:[o("h1",{children:o(ee,{name:e.name})}),o("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:f=>location.
hash=Le(f.currentTarget.value),children:q.value?.tables.map(f=>o("option",{value:f.name,children:f.name}))}),o("span",{class:"soft",children:[typeof a=="number"?
E(a,"row"):e.type==="table"?"":`${e.type}, read-only`,!l&&e.type==="table"&&" \xB7 editing requires the execute permission"]}),o("span",{class:"grow"}),l&&e.type===
"table"&&o(no,{}),l&&e.type==="table"&&o("button",{class:"plain",disabled:A.value!==null,onClick:()=>i(!0),children:"Insert row"}),o("button",{class:"plain show\
-structure",onClick:()=>r(!0),children:"Structure"}),o("button",{class:"plain",onClick:p,children:"Query\u2026"}),!le()&&o($e,{label:`Actions for ${e.name}`,class:"\
icon",actions:()=>u,children:o(so,{})}),s&&o(Ma,{table:e,close:()=>i(!1)}),n&&o(Ee,{label:`Structure of ${e.name}`,onClose:()=>r(!1),children:[o(Ao,{table:e}),o(
"form",{children:o("button",{type:"button",class:"plain",onClick:()=>r(!1),children:"Close"})})]})]})}var Hr=e=>k("execute")&&Gt(e).length>0;function od({page:e,
onSelect:t}){let{table:n,rows:r}=e,[s,i]=y(null),a=I(null),l=(u,p)=>{let[f,m,h]=[r[u],n.columns[p],a.current?.cellBox(u,p)];if(!f||!m||!h)return;let b=$o(n,f,p),
S=b instanceof Uint8Array&&b.length>td;!Hr(n)||m.generated||S?ze.value=ie(b):i({box:h,text:La(b),onChange:_=>Ur(n,f,m.name,No(m,_,f.cells[p]))})},c={columns:n.columns.
map(u=>u.name),numbered:!1,label:`Rows of ${n.name}`,value:(u,p)=>r[u]?$o(n,r[u],p):null,mark:(u,p)=>{let f=r[u]&&Rn(n,r[u]);return f?p<0?`changed ${f.isDeleted?
"removed":""}`:f.changes.has(n.columns[p]?.name??"")?"edited":"":""},link:(u,p)=>{let f=n.columns[p]?.name??"",m=n.foreignKeys.find(b=>b.from.length===1&&b.from[0]===
f);if(!m||!r[u])return;let h=oe($o(n,r[u],p));return Le(m.table,`${F(m.to[0]??"rowid")} = ${h}`)},selected:t,open:l,clear:(u,p)=>{let[f,m]=[r[u],n.columns[p]];f&&
m&&!m.generated&&Hr(n)&&Ur(n,f,m.name,null)}},d=()=>{i(null),a.current?.element.focus()};return o(w,{children:[o(ao,{source:e,rows:r.length,version:ae.value,options:c,
grid:u=>a.current=u}),s&&o(Ra,{...s,onClose:d},s.box)]})}function Oa({table:e,filter:t}){let[n,r]=y(null),[s,i]=y(null),[a,l]=y(""),[c,d]=y(null),[u,p]=y(0);$(()=>{
let g=!0;return Sa(e,t,s,je.value?"none":"weak").then(C=>{g&&(r(C),p(0),l(""))},C=>g&&l(C.message)),()=>{g=!1}},[e,t,s]),$(()=>{En(e,Eo),t&&Ir(e,t,"1s").then(d)},
[e,t]);let{rows:f=[],offset:m=0}=n??{},h=g=>{let C=g==="older"?f.at(-1):f[0],v=g==="older"?m+f.length:Math.max(0,m-Cn);i(C?{key:C.key,offset:v,direction:g}:null)},
b=t?c:wt.value.get(e.name),S=Gt(e),_=f[u];return o("div",{class:"table",children:[o(nd,{table:e,filter:t}),o("form",{class:"where",onSubmit:g=>{g.preventDefault(),
location.hash=Le(e.name,new FormData(g.currentTarget).get("filter"))},children:[o("code",{children:"WHERE"}),o("input",{class:"mono",name:"filter","data-search":!0,
defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name??"column"} = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),a&&!O.value&&
o("p",{class:"error",role:"alert",children:a}),n&&f.length===0&&!a?o("p",{class:"result-body empty",children:t?"No matching rows.":"No rows yet."}):n?o(od,{page:n,
onSelect:p}):o("p",{class:"result-body empty soft delayed",children:a?"":"Loading\u2026"}),o("div",{class:"foot",children:[o("span",{role:"status",children:f.length>
0&&`${T(m+1)}\u2013${T(m+f.length)}${typeof b=="number"?` of ${T(b)}`:""}${S.length?`, sorted by ${S.join(", ")} descending`:""}`}),o("span",{class:"grow"}),n&&
Hr(n.table)&&_&&o("button",{onClick:()=>Ca(n.table,_),children:[Rn(e,_)?.isDeleted?"Keep":"Delete"," row"," ",_.key.map(ie).join(", ").slice(0,40)]}),o("button",
{disabled:!n?.hasNewer,onClick:()=>h("newer"),children:["\u2039 ",S.length?"Newer":"Previous"]}),o("button",{disabled:!n?.hasOlder,onClick:()=>h("older"),children:[
S.length?"Older":"Next"," \u203A"]})]}),o(Do,{table:e.name})]})}async function rd({tables:e}){for(let t of e){if(q.value?.tables!==e||document.hidden||O.value)return;await En(t,Eo)}}function sd({table:e}){let t=wt.value.get(
e.name);return t===void 0?null:t!==null?o("span",{children:T(t)}):o("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:()=>En(e),children:"\
?"})}function id({tables:e,selected:t}){let[n,r]=y(""),s=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),i=new Set([...ae.value.values()].map(c=>c.table)),
a=c=>o("li",{children:[o("a",{href:Le(c.name),"aria-current":c===t?"true":void 0,class:i.has(c.name)?"edited":"",title:c.name,children:o(ee,{name:c.name})}),o(sd,
{table:c})]}),l=s.filter(c=>c.type==="view");return o("nav",{class:"list","aria-label":"Tables",children:[o("input",{type:"search","data-search":!0,placeholder:"\
Find a table","aria-label":"Find a table",value:n,onInput:c=>r(c.currentTarget.value),onKeyDown:c=>{c.key==="Enter"&&s[0]&&(location.hash=Le(s[0].name))}}),o("u\
l",{children:s.filter(c=>c.type!=="view").map(a)}),l.length>0&&o("h2",{children:"Views"}),o("ul",{children:l.map(a)})]})}function ad({table:e,filter:t}){let[n,r]=y(
Mo.has(t));if(n)return o(Oa,{table:e,filter:t});let s=()=>location.replace(Le(e.name));return o("div",{class:"table",children:o(Ee,{label:"Run the filter from t\
his link?",onClose:s,children:[o("h2",{children:"Run the filter from this link?"}),o("p",{children:o("code",{children:["WHERE ",t]})}),o("form",{children:[o("bu\
tton",{type:"button",class:"plain",onClick:s,autofocus:!0,children:"Cancel"}),o("button",{type:"button",class:"main",onClick:()=>{Mo.add(t),r(!0)},children:"Run\
 filter"})]})]})})}var ld=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Ia({rest:e}){$(()=>{B()},[]),$(()=>{q.value&&rd(q.value)},[q.value]);let[t="",n=""]=e,r=q.value;if(!k("query"))return o(Dt,{title:"Data",permission:"\
query"});if(!r)return o("section",{class:"page empty soft delayed",children:O.value?"":It.value||"Loading\u2026"});if(r.tables.length===0)return o("section",{class:"\
page empty",children:[le()?"You may not read any table.":"No tables yet."," ",k("execute")&&!le()&&o("button",{class:"link",onClick:()=>vt(ld),children:"Create \
one"})]});let s=t?nr(r.tables,t):r.tables[0];return o("section",{class:"page data",children:[o(id,{tables:r.tables,selected:s}),s?o(ad,{table:s,filter:n},`${s.name}\
/${n}`):o("div",{class:"table",children:[o("p",{class:"empty grow",children:["Table ",t," does not exist",le()&&", or you may not read it","."," ",o("a",{href:"\
#data",children:"Show the tables."})]}),o(Do,{table:t})]}),s&&o(Ao,{table:s},s.name)]})}function cd(e){if(e.get("token"))return`Bearer ${e.get("token")}`;let t=new TextEncoder().encode(`${e.get("username")}:${e.get("password")}`);return`Basic ${btoa(
String.fromCharCode(...t))}`}function qa(){let[e,t]=y(!1);return o("form",{class:"login",method:"post",onSubmit:async r=>{r.preventDefault(),t(!0),await Es(cd(new FormData(
r.currentTarget))).catch(s=>se.value={reason:s.message}),t(!1)},children:[o("h1",{children:"Log in"}),o("label",{children:["Username ",o("input",{name:"username",
autocomplete:"username",autocapitalize:"off",autofocus:!0})]}),o("label",{children:["Password ",o("input",{name:"password",type:"password",autocomplete:"current\
-password"})]}),o("label",{children:["Or an API token ",o("input",{name:"token",type:"password",autocomplete:"off",pattern:"[ -~]*"})]}),o("p",{role:"alert",children:!e&&
se.value?.reason}),o("button",{class:"main",disabled:e,children:"Log in"}),Q.value?.user===null&&o("button",{type:"button",onClick:()=>se.value=null,children:"C\
ancel"})]})}function Ua(){let e=Q.value?.user;if(!e)return!["query","execute","status","backup","load","leader-ops","remove"].every(k)?o("button",{onClick:()=>se.
value={reason:""},children:"Log in"}):null;let t=Be.value?{name:"Log out",run:$s}:{name:"Log in as another user",run:()=>se.value={reason:""}};return o($e,{label:`\
Logged in as ${e}`,class:"user",actions:()=>[t],children:[o("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[o("circle",{cx:"8",cy:"5",r:"2.8"}),o("pat\
h",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),o("span",{children:e})]})}var ud={open:"A transaction is open.",failed:"The transaction failed. None of its changes were committed.",unknown:"The outcome of the commit is unknown."};function Ba(){
let e=A.value;if(!e)return null;let t=(n,r)=>o("button",{class:"plain",disabled:_e.value!==null,onClick:()=>xi(r),children:n});return o("div",{class:"banner ope\
ration transaction",role:"status",children:[o("p",{children:ud[e.status]}),e.status==="open"&&t("Commit","COMMIT"),e.status==="unknown"?t("Repeat the commit",e.
commit.sql):t("Roll back","ROLLBACK")]})}var Fr="theme",dd="(prefers-color-scheme: dark)",Ha=()=>matchMedia(dd).matches?"dark":"light";function md(){document.documentElement.dataset.theme=localStorage.
getItem(Fr)??Ha()}function Oo(){let e=document.documentElement.dataset.theme==="dark"?"light":"dark";e===Ha()?localStorage.removeItem(Fr):localStorage.setItem(Fr,e),md()}var me=x(""),Xt=(e,t)=>({name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function pd(){let e=q.value?.tables??[],t=D.value.filter(n=>n.id!==
P.value&&n.api_addr);return[Xt("Cluster","C"),Xt("Query","Q"),Xt("Data","D"),Xt("Statements","S"),Xt("Events","E"),Xt("Backup","B"),...e.map(({name:n,type:r})=>({
name:n,kind:r,go:()=>location.hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(xe(n))})),...k("snapshot")?[{name:"\
Check consistency\u2026",kind:"action",go:yo},{name:"Compact log\u2026",kind:"action",go:_o}]:[],{name:"Toggle theme",kind:"action",go:Oo},{name:"Keyboard short\
cuts",kind:"action",keys:"?",go:()=>me.value="shortcuts"}]}function Fa(){return me.value==="palette"?o(fd,{}):null}function fd(){let[e,t]=y(""),[n,r]=y(0);$(()=>{
q.value??B()},[]);let s=pd().filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).slice(0,9),i=l=>{me.value="",l?.go()},a=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.
key];c&&(l.preventDefault(),r((n+c+s.length)%Math.max(1,s.length))),l.key==="Enter"&&(l.preventDefault(),i(s[n]))};return o(Ee,{label:"Go to",class:"finder",onClose:()=>me.
value="",children:[o("input",{class:"find-field",placeholder:"Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"tru\
e","aria-controls":"found","aria-activedescendant":s[n]?`found-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),r(0)},onKeyDown:a}),o("ul",
{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:s.map((l,c)=>o("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>i(
l),children:[l.name,o("span",{children:l.kind}),l.keys&&o("kbd",{children:l.keys})]}))})]})}var hd=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements\
, Events, Backup"],["Ctrl K","go to a page, table, node or action"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],
["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a ce\
ll, or show its full value"],["\u21E7 \u21B5","insert a line break into a cell"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close a dialog, o\
r leave the table"]];function Wa(){return me.value!=="shortcuts"?null:o(Ee,{label:"Keyboard shortcuts",onClose:()=>me.value="",children:[o("h2",{children:"Keybo\
ard shortcuts"}),o("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),o("dl",{class:"keys",children:hd.map(([e,t])=>o("div",{children:[o("dt",{children:o("\
kbd",{children:e})}),o("dd",{children:t})]}))}),o("form",{onSubmit:e=>{e.preventDefault(),me.value=""},children:o("button",{class:"plain",autofocus:!0,children:"\
Close"})})]})}var gd={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},bd=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function Ka(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
me.value=me.value==="palette"?"":"palette";return}if(bd(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=gd[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")me.value="shortcuts";else if(t.key==="/"){let r=document.querySelector("main [data-search]");r&&t.preventDefault(),r?.
focus()}e=t.key})}var Wr={cluster:la,query:Li,data:Ia,statements:Ai,events:Is,backup:xa},Xe=H(()=>Q.value!==null&&!se.value),Va=x(location.hash.slice(1));addEventListener("hashch\
ange",()=>Va.value=location.hash.slice(1));function vd(e){try{return decodeURIComponent(e)}catch{return e}}function yd(){let[e="",...t]=Va.value.split("/"),n=At.
value&&k("query")?"data":"cluster";return{name:Object.hasOwn(Wr,e)?e:n,rest:t.map(vd)}}async function _d(){ze.value=await(await G("/licenses")).text()}function wd(){
let e=O.value?"unreachable":ln.value?"removed":L.value&&!J.value?"no leader":"",t=e||(it.value?"leader":Ve.value?"read replica":"follower"),n=()=>[...D.value.filter(
r=>r.id!==P.value&&r.api_addr).map(r=>({name:`Open ${r.id}'s console`,href:xe(r,location.hash)})),{name:`Version ${L.value?.build.version.replace(/^v/,"")}`,run:_d}];
return P.value?o($e,{label:`This console is served by ${P.value}, ${t}. Open another node's console`,class:`here ${e?"bad":it.value?"is-leader":""}`,actions:n,children:[
o("b",{children:P.value})," ",o("i",{children:t})]}):null}function xd({name:e}){return o("header",{class:"top",children:[o("a",{class:"brand",href:"#cluster",children:[
o("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[o("path",{class:"lead",d:"M3 4.5h11"}),o("path",{d:"M6 9h8M1 13.5h13"}),o("path",{d:"M15.5 1v16"})]}),
o(Di,{})]}),o("nav",{class:"pages","aria-label":"Pages",hidden:!Xe.value,children:Object.keys(Wr).map(t=>o("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,
children:t.replace(/^./,n=>n.toUpperCase())}))}),o(wd,{}),Xe.value&&o(Ua,{}),o("button",{class:"find",hidden:!Xe.value,onClick:()=>me.value="palette",children:[
"Go to\u2026 ",o("kbd",{children:"Ctrl K"})]}),o("button",{class:"icon","aria-label":"Toggle theme",onClick:Oo,children:o("svg",{viewBox:"0 0 16 16","aria-hidde\
n":"true",children:[o("circle",{cx:"8",cy:"8",r:"6.2"}),o("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function Sd({name:e}){let t=xo(Me.value.
filter(n=>e!=="backup"||!Or(n)));return e==="cluster"&&Xe.value||t.level!=="critical"?null:o("p",{class:"banner",role:"status",children:[o("b",{children:t.title}),
" ",o(_t,{text:t.text})," ",o(So,{page:t.page}),t.showOtherConsoles&&o(Pr,{})]})}function kd(){let{name:e,rest:t}=yd(),n=Wr[e];return o(w,{children:[o("a",{class:"\
skip",href:"#main",onClick:r=>{r.preventDefault(),document.querySelector("main")?.focus()},children:"Skip to content"}),o(xd,{name:e}),o(Sd,{name:e}),Xe.value&&
o(Ba,{}),Xe.value&&o(ni,{}),o("main",{id:"main",tabIndex:-1,children:[se.value&&o(qa,{}),Xe.value&&o(n,{rest:t})]}),o("p",{class:"toast",role:qt.value?.role??"s\
tatus",hidden:!qt.value,children:qt.value?.text}),Xe.value&&[o(Gs,{}),o(Qs,{}),o(Fa,{})],o(Wa,{}),o(Xs,{})]})}he(()=>{let e=xo(),t=e.level?e.title.replace(/\.$/,
""):J.value?`${J.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Ka();wr();Ds();addEventListener("beforeunload",e=>{let t=A.value!==
null&&A.value.status!=="failed";(ae.value.size>0||t||ve.value)&&e.preventDefault()});var Kr=document.createElement("div");Kr.id="app";document.body.append(Kr);rs(
o(kd,{}),Kr);
