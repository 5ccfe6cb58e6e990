<<<<<<< HEAD
var R,Xr,Jn,Be,zn,an,Zr,on,eo,Yn,Qn,yi,Pt=Symbol.for("pv"),ln={},cn=[],wi=/^m(i|n|o|s|text|space)$/,to=Array.isArray,Xn=cn.slice,Xe=Object.assign;function Ye(e){
e&&e.parentNode&&e.remove()}function no(e,t,n){var o,i,s,a={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?i=t[s]:a[s]=t[s];return l>
2&&(a.children=l>3?Xn.call(arguments,2):n),Rt(e,a,o,i,null)}function Rt(e,t,n,o,i){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Pt,__v:i||++Xr,__i:-1,__u:0};return!i&&R.vnode&&R.
vnode(s),s}function w(e){return e.children}function mt(e,t){this.props=e,this.context=t,this.__g=0}function Ze(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Ze(e.__,e.__i+1)}function Jr(e){(8&e.__g||(e.__g|=8,Be.push(e),an++))&&zn==
R.debounceRendering||((zn=R.debounceRendering)||queueMicrotask)(ro)}function ro(){try{for(var e,t,n,o,i,s,a,l=1;Be.length;)if(R.__k&&R.__k(),Be.length>l&&Be.sort(
Zr),e=Be.shift(),l=Be.length,e&&8&e.__g&&(i=e.__P)&&(o=(t=e.__v).__e,s=[],a=[],(n=Xe({constructor:Pt},t)).__v=t.__v+1,R.vnode&&R.vnode(n),Zn(i,n,t,e.__n,i.namespaceURI,
32&t.__u?[o]:null,s,o||Ze(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,ao(s,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(an=Be.length)&&(zn||queueMicrotask)(ro)}}function oo(e,t,n,o,i,s,a,l,c,p,u){var f,m,d,b,h,v,g,y=o.__k||cn;for(to(
t)||(t=[t]),c=Si(n,t,y,c,v=t.length),f=0;f<v;f++)(d=n.__k[f])!=null&&(m=~d.__i&&y[d.__i]||ln,d.__i=f,g=Zn(e,d,m,i,s,a,l,c,p,u),b=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&er(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||b,d)),h=h||b,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&g!==void 0?
c=g:b&&(c=b.nextSibling):c=so(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=h,c}function Si(e,t,n,o,i){var s,a,l,c,p,u,f,m,d,b=n.length,h=b,v=0,
g=0,y=e.__k=Array(i);for(s=0;s<i;s++)(a=t[s])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=y[s]=Rt(null,a):to(
a)?a=y[s]=Rt(w,{children:a}):a.constructor===Pt&&a.__b?a=y[s]=Rt(a.type,a.props,a.key,a.ref,a.__v):y[s]=a,c=s+v,a.__=e,a.__b=e.__b+1,l=null,~(p=a.__i=xi(a,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(a.__u|=16,p==c-1?v--:p==c+1?v++:p!=c&&(p>c?v--:v++,g=1)):(~p||(i>b?v--:i<b&&v++),typeof a.type!="function"&&(a.__u|=4))):y[s]=
null;if(g){for(u=[],f=[],s=0;s<i;s++)if((a=y[s])&&16&a.__u){for(v=0,m=u.length;v<m;)u[d=v+m>>1]<a.__i?v=d+1:m=d;u[v]=a.__i,f[s]=v+1}for(v=u.length;s--;)f[s]&&(f[s]==
v?v--:y[s].__u|=4)}if(h)for(s=0;s<b;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Ze(l)),tr(l,l));return o}function so(e,t,n,o){var i,s,a,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(i=e.__k)for(s=0;s<i.length;s++)(a=i[s])&&(a.__=e,t=so(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=Ze(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function xi(e,t,n,o){var i,s=e.key,a=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&a==l.type)return n;if(o>(c?1:0)){for(i=n-1;i>=0;i--)if((l=
t[i])&&!(2&l.__u)&&s==l.key&&a==l.type)return i;for(i=n+1;i<t.length;i++)if((l=t[i])&&!(2&l.__u)&&s==l.key&&a==l.type)return i}return-1}function Yr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function rn(e,t,n,o,i){var s,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Yr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Yr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=Qn[t]||(Qn[t]=ki(t)),(e.__a||(e.__a={}))[t]=Yn,s=t!=(t=t.replace(eo,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,s):e.removeEventListener(t,a,s));else{if(i=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function ki(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[on]==null)t[on]=Yn++;else if(t[on]<this.__a[e])return;return n(R.event?R.event(t):t)}}}function Zn(e,t,n,o,i,s,a,l,c,p){var u,f,
m,d,b,h,v,g,y,P,$,q,Te,E,B,Ue,re,Me,k=t.type;if(t.constructor!==Pt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,f=s=[],u.nodeType==8?l=sn(u,s):s.push(
u),l=s[0]||l),(u=R.__b)&&u(t);e:if(typeof k=="function"){m=a.length;try{if(g=t.props,y=(u=k.prototype)&&u.render,P=(u=k.contextType)&&o[u.__c],$=u?P?P.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(y?t.__c=d=new k(g,$):(t.__c=d=new mt(g,$),d.constructor=k,d.render=Ci),P&&P.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),y&&(d.__s||(d.__s=d.state),k.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=Xe({},d.__s)),Xe(d.__s,k.getDerivedStateFromProps(g,d.
__s)))),b=d.props,h=d.state,d.__v=t,n.__c){if(g!==b&&y&&!k.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(g,$),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(g,d.__s,$)===!1){t.__v!=n.__v&&(d.props=g,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(T){T&&(T.__=t)}),cn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&a.push(d),l=Ze(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
g,d.__s,$),y&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(b,h,v)})}else y&&!k.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
y&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=$,d.props=g,d.__P=e,d.__g&=-5,q=R.__r,Te=y?1:25;do d.__g&=-9,q&&q(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--Te);y&&(cn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=Xe({},o,d.getChildContext())),y&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(b,h)),E=u&&u.type===w&&u.key==null?u.props.children:u,g.__P&&(u=l,i=(e=g.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(T){T&&tr(T,T)}),n.__k=null),l=n.__k&&Ze(n,0)),l=oo(e,E,t,n,o,i,s,a,l,c,p),g.__P&&(t.__e=null,l=u),t.__u&=-161,f&&f.some(Ye),d.__h.length&&a.push(d),
1&d.__g&&(d.__g&=-4)}catch(T){if(a.length=m,t.__v=null,c||s)if(T&&T.then){if(t.__u|=128|c,s){for(~(re=s.indexOf(l||void 0))||(re=s.length);(Me=s[re-1])&&Me.nodeType==
8;)re--;for(;re<s.length;re++)if(Me=s[re])if(s[re]=null,B){if(Me==Ue)break}else{if(Me.nodeType!=8)break;Me.data.startsWith("$s")&&(Ue=sn(B=Me))}}if(!B){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;B=l}(u=sn(B=t.__c.__z||(t.__c.__z=B)))?(t.__e=B,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Ye);else t.__e=n.__e;
t.__k||(t.__k=n.__k||[]),t.__k.some(function(W){W&&(W.__=t)}),T&&T.then||io(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),R.__e(T,t,n)}}else l=t.__e=Ti(n.__e,t,n,o,
i,s,a,c,p,e);return(u=R.diffed)&&u(t),l}function sn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.
startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function io(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(io))}function ao(e,t,n){
for(var o=0;o<n.length;)er(n[o++],n[o++],n[o++]);R.__c&&R.__c(t,e),e.some(function(i){try{e=i.__h,i.__h=[],e.some(function(s){s.call(i)})}catch(s){R.__e(s,i.__v)}})}
function Ti(e,t,n,o,i,s,a,l,c,p){var u,f,m,d,b,h,v,g,y=n.props||ln,P=t.props,$=t.type;if($=="svg"?i="http://www.w3.org/2000/svg":$=="math"?i="http://www.w3.org/\
1998/Math/MathML":i||(i="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((b=s[u])&&($?b.localName==$:b.nodeType==3)){e=b,s[u]=null;break}}if(!e){if(g=
p.ownerDocument||document,!$)return g.createTextNode(P);e=g.createElementNS(i,$,P.is?P:p),l&&(R.__m&&R.__m(t,s),l=!1),s=null}if($){if(p=$=="template"&&e.content||
e,s=$=="textarea"&&P.defaultValue!=null?null:s&&Xn.call(p.childNodes),!l&&s)for(y={},u=0;u<e.attributes.length;u++)y[(b=e.attributes[u]).name]=b.value;for(u in y)
b=y[u],u=="dangerouslySetInnerHTML"?m=b:u=="children"||u in P||u=="value"&&"defaultValue"in P||u=="checked"&&"defaultChecked"in P||rn(e,u,null,b,i);for(u in P)b=
P[u],u=="children"?d=b:u=="dangerouslySetInnerHTML"?f=b:u=="value"?h=b:u=="checked"?v=b:l&&typeof b!="function"||y[u]===b||rn(e,u,b,y[u],i);f?(l||m&&(f.__html==
m.__html||f.__html==e.innerHTML)||(e.innerHTML=f.__html),t.__k=[]):(m&&(e.textContent=""),($=="foreignObject"||i=="http://www.w3.org/1998/Math/MathML"&&wi.test(
$))&&(i="http://www.w3.org/1999/xhtml"),oo(p,d,t,n,o,i,s,a,s?s[0]:n.__k&&Ze(n,0),l,c),s&&s.some(Ye)),l&&$!="textarea"||(u="value",$=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&($!="progress"||h)||rn(e,u,h,y[u],i),u="checked",v!=null&&v!=e[u]&&rn(e,u,v,y[u],i))}else y===P||l&&e.data==P||(e.data=P);return e}function er(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(i){R.__e(i,n)}}function tr(e,t,n){
var o,i,s,a;if(R.unmount&&R.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||er(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
R.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&tr(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(i=sn(o,s=[]))&&
(o==e.__e&&s.some(Ye),Ye(i),Ye(o)),Ye(e.__e)),e.__e=e.__c=e.__=null}function Ci(e,t,n){return this.constructor(e,n)}function lo(e,t){var n,o,i,s;R.__&&R.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Rt(w,{children:[e]}),i=[],s=[],Zn(t,t.__k,o||ln,ln,t.namespaceURI,o?null:t.firstChild?Xn.
call(t.childNodes):null,i,o?o.__e:t.firstChild,n,s),ao(i,t.__k,s),t.__k.props.children=null}R={__e:function(e,t,n,o){for(var i,s,a;t=t.__;)if((i=t.__c)&&(t=i.__v)&&!(1&i.__g)){i.__g|=4;try{if((a=(s=i.constructor)&&s.getDerivedStateFromError)&&i.setState(
s.getDerivedStateFromError(e)),i.componentDidCatch&&(i.componentDidCatch(e,o||{}),a=1),a&&8&i.__g)return void(i.__g|=2)}catch(l){e=l}}throw an=0,e}},Xr=0,Jn=function(e){
return e!=null&&e.constructor===Pt},mt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Xe({},this.state)),typeof e=="function"&&(e=
e(Xe({},n),this.props)),e&&(Xe(n,e),this.__v&&(t&&this.__k.push(t),Jr(this)))},mt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Jr(
this))},mt.prototype.render=w,Be=[],an=0,Zr=function(e,t){return e.__v.__b-t.__v.__b},on=Symbol(),eo=/(PointerCapture)$|Capture$/i,Yn=0,Qn={},yi=0;var bo,oe,co,nr=Object.is,Nt=0,vo=[],un=[],G=R,uo=G.__r,po=G.diffed,mo=G.__c,fo=G.unmount;function dn(e){var t=bo++;G.__h&&G.__h(oe,t,Nt||e),Nt=0;var n=oe.__H||
(oe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return Nt=1,Ei(yo,e)}function Ei(e,t,n){var o,i=dn(2);return i.t=e,i.__c||(i.__=[n?n(t):yo(void 0,
t),function(s){var a=(i.__N||i.__)[0],l=i.t(a,s);nr(a,l)||(i.__N=[l,i.__[1]],i.__c.setState({}))}],i.__c=oe,oe.__f||(oe.__f=!0,oe.shouldComponentUpdate=(o=oe.shouldComponentUpdate,
function(s,a,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,nr(m.__[0],m.__N[0])||(u=!0))}),o){var f=o.call(this,
s,a,l);return p?f||u:f}return!p||u}))),i.__}function L(e,t){var n=dn(3);!G.__s&&or(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,oe.__H.__h.push(n))}function ce(e,t){var n=dn(
4);!G.__s&&or(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,oe.__h.push(n))}function O(e){return Nt=5,he(function(){return{current:e}},[])}function he(e,t){var n=dn(7);return or(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function pn(e,t){return Nt=8,he(function(){return e},t)}function _o(e){for(var t,n=[],o=function(){try{Lt(t)}catch(i){e?G.__e(i,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw i},n.push(t))}};t=un.shift();)o();un=n}function $i(){
var e;do for(_o(1);e=vo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Lt),t.__h.some(rr),t.__h=[]}catch(n){t.__h=[],G.__e(n,e.__v)}}while(un.length)}G.__k=_o,
G.__r=function(e){uo&&uo(e);var t=e.__c,n=t.__H;n&&(oe==t?t.__h=[]:(n.__h.some(Lt),n.__h.some(rr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),oe=t,bo=0},G.diffed=function(e){po&&po(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&go(vo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),oe=null},
G.__c=function(e,t){t.some(function(n){try{n.__h.some(Lt),n.__h=n.__h.filter(function(o){return!o.__||rr(o)})}catch(o){n.__h=[function(){throw o}]}}),mo&&mo(e,t)},
G.unmount=function(e){fo&&fo(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(i){try{if(i.__P&&i.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}i.__P=n,go(un.push(i))}else Lt(i)}catch(s){t=s}}),o.__H=void 0,t&&G.__e(t,o.__v))};var ho=typeof requestAnimationFrame=="function";function Ri(e){
var t=function(){clearTimeout(n),ho&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=ho&&requestAnimationFrame(t)}function go(e){e!=1&&co==G.requestAnimationFrame||
((co=G.requestAnimationFrame)||Ri)($i)}function Lt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function rr(e){e.__c=e.__()}function or(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!nr(n,e[o])})}function yo(e,t){return typeof t=="function"?t(e):t}var Pi=Symbol.for("preact-signals");function gn(){if(Ae>1)Ae--;else{var e,t=!1;for((function(){var i=fn;for(fn=void 0;i!==void 0;){var s=i.S;if(s.v===i.v)for(var a=s.
t;a!==void 0;a=a.x)a.i===i.i&&(a.i=s.i);i=i.o}})();At!==void 0;){var n=At;for(At=void 0,mn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&So(n))try{n.
c()}catch(i){t||(e=i,t=!0)}n=o}}if(mn=0,Ae--,t)throw e}}function ir(e){if(Ae>0)return e();sr=++Li,Ae++;try{return e()}finally{gn()}}var Mt,I=void 0;function et(e){
var t=I,n=Mt;I=void 0,Mt=void 0;try{return e()}finally{I=t,Mt=n}}var At=void 0,Ae=0,mn=0,Li=0,sr=0,fn=void 0,hn=0;function wo(e){if(I!==void 0){var t=e.n;if(t===
void 0||t.t!==I)return t={i:0,S:e,p:I.s,n:void 0,t:I,e:void 0,x:void 0,r:t},I.s!==void 0&&(I.s.n=t),I.s=t,e.n=t,32&I.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=I.s,t.n=void 0,I.s.n=t,I.s=t),t}}function K(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}K.prototype.brand=Pi;K.prototype.h=function(){return!0};K.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:et(function(){var o;(o=t.W)==null||o.call(t)}))};K.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&et(function(){var i;(i=t.Z)==null||i.call(t)}))}};K.prototype.
subscribe=function(e){var t=this;return De(function(){var n=t.value;et(function(){return e(n)})},{name:"sub"})};K.prototype.valueOf=function(){return this.value};
K.prototype.toString=function(){return this.value+""};K.prototype.toJSON=function(){return this.value};K.prototype.peek=function(){var e=this;return et(function(){
return e.value})};Object.defineProperty(K.prototype,"value",{get:function(){var e=wo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(mn>100)throw new Error("Cycle detected");(function(n){Ae!==0&&mn===0&&n.l!==sr&&(n.l=sr,fn={S:n,v:n.v,i:n.i,o:fn})})(this),this.v=e,this.i++,hn++,Ae++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{gn()}}}});function S(e,t){return new K(e,t)}function So(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function xo(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function ko(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function tt(e,t){K.call(this,void 0,t),this.x=e,this.s=void 0,this.g=hn-1,this.f=4}tt.prototype=new K;tt.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===hn))return!0;if(this.g=hn,this.f|=1,this.i>0&&!So(this))return this.f&=-2,!0;var e=I;try{xo(this),I=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return I=e,ko(this),this.f&=-2,!0};tt.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}K.prototype.S.call(this,e)};tt.prototype.U=function(e){if(this.t!==void 0&&(K.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};tt.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(tt.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=wo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function ge(e,t){return new tt(e,t)}function To(e){var t=e.j;if(e.j=void 0,typeof t=="function"){Ae++;var n=I;
I=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,ar(e),o}finally{I=n,gn()}}}function ar(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,To(e)}function Ni(e){
if(I!==this)throw new Error("Out-of-order effect");ko(this),I=e,this.f&=-2;try{8&this.f&&ar(this)}finally{gn()}}function ft(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Mt&&Mt.push(this)}ft.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};ft.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,To(this),xo(this),Ae++;var e=I;
return I=this,Ni.bind(this,e)};ft.prototype.N=function(){2&this.f||(this.f|=2,this.u=At,At=this)};ft.prototype.d=function(){this.f|=8,1&this.f||ar(this)};ft.prototype.
dispose=function(){this.d()};function De(e,t){var n=new ft(e,t);try{n.c()}catch(i){throw n.d(),i}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var Co,vn,bn,Mi=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Eo=[];De(function(){Co=this.N})();function ht(e,t){R[e]=t.bind(null,R[e]||function(){})}function Dt(e){if(bn){var t=bn;bn=void 0,t()}bn=e&&e.S()}function $o(e){
var t=this,n=e.data,o=Di(n);o.name="ReactiveDom",o.value=n;var i=he(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=ge(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=ge(function(){return!Array.isArray(p.value)&&!Jn(p.value)}),f=De(function(){if(this.N=Ro,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){f(),m.call(this)},[u,p]},[]),s=i[0],a=i[1];return s.value?a.
peek():a.value}$o.displayName="ReactiveTextNode";Object.defineProperties(K.prototype,{constructor:{configurable:!0,value:no(w,null).constructor},type:{configurable:!0,
value:$o},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});ht("__b",function(e,t){if(Dt(),
vn=void 0,typeof t.type=="string"){var n,o=t.props;for(var i in o)if(i!=="children"){var s=o[i];s instanceof K&&(n||(t.__np=n={}),n[i]=s,o[i]=s.peek())}}e(t)});
ht("__r",function(e,t){if(e(t),t.type!==w){Dt();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(i,s){var a;return De(function(){a=this},{name:s}),
a.c=i,a})((function(i){return function(){var s;Mi&&((s=this.y)==null||s.call(this)),i.__$f|=1,i.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),vn=o,Dt(n)}});ht("__e",function(e,t,n,o){Dt(),vn=void 0,e(t,n,o)});ht("diffed",function(e,t){Dt(),vn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,i=t.props,s=n.U;if(s)for(var a in s){var l=s[a];l===void 0||o&&a in o||(l.d(),s[a]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=Ai(n,c,u,i),s[c]=p):p.o(u,i)}}}e(t)});function Ai(e,t,n,o){var i=t in e&&e.ownerSVGElement===void 0,s=S(n);return{o:function(a,l){s.value=a,
o=l},d:De(function(){this.N=Ro;var a=s.value.value;o[t]!==a&&(o[t]=a,i?e[t]=a:a!=null&&(a!==!1||t[4]==="-")?e.setAttribute(t,a):e.removeAttribute(t))})}}ht("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var i in o){var s=o[i];s&&s.d()}}}var a=t.__np;if(a){var l=t.props;
for(var c in a)l[c]=a[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});ht("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});mt.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var i in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var a in e)if(a!==
"__source"&&e[a]!==this.props[a])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Di(e,t){return he(function(){return S(e,t)},[])}var Oi=function(e){queueMicrotask(function(){queueMicrotask(e)})};function qi(){ir(function(){for(var e;e=Eo.shift();)Co.call(e)})}function Ro(){Eo.push(this)===1&&(R.requestAnimationFrame||Oi)(qi)}var He=S(null),Q=class extends Error{constructor(n,o){super(o);this.status=n}status},Ce=class extends Error{},Ii={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},ue=e=>new URL(`..${e}`,location.href).href;function lr(){let e=He.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function ne(e,t={}){let n;try{n=
await fetch(ue(e),{...t,headers:{"x-quorlite-console":"1",...lr(),...t.headers},credentials:He.value?"omit":"same-origin",cache:"no-store"})}catch(i){throw t.signal?.
aborted?i:new Ce("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new Ce(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new Q(n.status,o||Ii[n.status]||`The node returned HTTP ${n.
status}.`)}async function ee(e,t){return(await ne(e,t)).json()}async function*_n(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:i}=await t.read(),s=(n+o).split(`
`);if(n=i?"":s.pop()??"",yield*s.filter(a=>a!==""),i)return}}function yn(e,t={}){let n=i=>`'${i.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(ue(e))].join(" ")}function Po(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*wn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var cr=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function Lo(e,t,n,o,i=""){let s=[];
for(let[p,u]of wn(n,`${o}_bucket`)){if(!p.includes(i))continue;let f=cr(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([f==="+Inf"?1/0:Number(f),m])}s.sort(
(p,u)=>p[0]-u[0]);let a=s.at(-1)?.[1]??0;if(a<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=a*e)return p===1/0?l:l+(p-l)*(a*e-c)/Math.max(1,u-c);[l,c]=[p,
u]}return l}async function No(){let{step_s:e,samples:t}=await ee("/quorlite/metrics"),n=Date.now()/1e3;return t.map((o,i)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
i)*e))}var gt=3,be=300,Ui=5,Mo=(e,t)=>[...wn(e,t)].reduce((n,[,o])=>n+o,0);function ur(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-Ui)??e[0],i={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lockHeld:NaN,lockWaiters:NaN,commits:NaN,conflicts:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return i;let s=d=>d?.get("at")??0,[a,l]=n&&s(t)-s(n)<
gt/2?[n,e.at(-3)]:[t,n],c=d=>{let b=l?Mo(a,d)-Mo(l,d):NaN;return b<0?NaN:b/(s(a)-s(l))},p=d=>o&&o!==t?Lo(d,o,t,"quorlite_write_duration_seconds")*1e3:NaN,u=t.get(
"quorlite_raft_is_leader")===1,f=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...wn(t,"quorlite_raft_follower_la\
g_entries")].filter(([,d])=>!Number.isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,
lockHeld:u?Math.min(1,c("quorlite_write_lock_held_seconds_total"))*100:NaN,lockWaiters:u?c("quorlite_write_lock_wait_seconds_total"):NaN,commits:c('quorlite_tra\
nsactions_total{outcome="committed"}'),conflicts:c('quorlite_transactions_total{outcome="conflict"}'),lag:u?Object.fromEntries(m.map(([d,b])=>[cr(d,"follower"),
b])):{"":f},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.get("process_residen\
t_memory_bytes")??NaN}}var Bi=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],["reply","response"]];
function Ao(e,t){let n="quorlite_write_stage_duration_seconds";return Bi.flatMap(([o,i])=>{let s=`{stage="${o}"}`,a=p=>(t.get(`${n}_${p}${s}`)??0)-(e.get(`${n}_${p}${s}`)??
0),[l,c]=[a("sum"),a("count")];return c>0?[{name:i,ms:l/c*1e3}]:[]})}var D=S(null),U=S([]),We=S([]),rt=S(null),pr=S(null),nt=S([]),Fe=S({user:null,permissions:["all"]}),Ee=S(!1),A=S(null),dr=new Map,N=ge(()=>D.value?.store.node_id??
""),J=ge(()=>U.value.find(e=>e.leader&&e.reachable)?.id??D.value?.store.leader?.node_id??""),Ke=ge(()=>N.value!==""&&J.value===N.value),vt=ge(()=>U.value.some(e=>e.
id===N.value&&!e.voter&&!e.catching_up)),ot=ge(()=>D.value!==null&&J.value===""&&A.value===null),Sn=e=>We.value.some(t=>t.name===e),x=e=>Fe.value.permissions.some(
t=>t==="all"||t===e),Hi=2e3,Fi=5e3,Ot=ge(()=>Math.max(D.value?.store.raft?.commit_index??0,...U.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function qt(e){
if(e.leader&&e.reachable)return 0;let t=rt.value?.get(`quorlite_raft_follower_lag_entries{follower="${e.id}"}`),n=e.applied_index&&Ot.value-e.applied_index;return e.
quarantine||Number.isNaN(t)?n:t??n}function Wi(e){let t=Date.now();U.value=e;for(let n of e){let o=qt(n),i=(dr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&
dr.set(n.id,[...i,{at:t,behind:o}])}}function xn(e){let t=dr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||o.at-n.at<4e3)return;let i=(n.behind-o.behind)*
1e3/(o.at-n.at);return i>0?o.behind/i:void 0}async function qo(){let[e,t,n]=await Promise.all([ee("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof
Q&&o.status===503)return{nodes:[]};throw o}),ee("/status"),ee("/quorlite/problems?timeout=2s")]);We.value=n.problems,D.value=t,Wi(e.nodes)}var bt=[],Ki='quorlit\
e_write_stage_duration_seconds_count{stage="apply"}',ji=60/gt+1;async function Vi(){let e=Po(await(await ne("/metrics")).text());e.set("at",Date.now()/1e3),rt.value=
e,nt.value=[...nt.value,Io(e)].slice(-be),pr.value=bt.find(t=>t.has(Ki))??null}function Io(e){return bt.push(e),bt.length>ji&&bt.shift(),ur(bt)}function Gi(e){bt.
length=0;let t=Array.from({length:Math.min(be,e)},()=>ur([]));nt.value=[...nt.value,...t].slice(-be)}function Do(e,t,n=()=>{}){let o=0,i=Date.now(),s=async()=>{
let c=Math.round((Date.now()-i)/e)-1;c>0&&n(c),i=Date.now();try{await t(),A.value=null}catch(p){p instanceof Ce&&(A.value??=Date.now()),p instanceof Q&&p.status===
401&&(Ee.value=!0)}a()},a=()=>{clearTimeout(o),!(document.hidden||Ee.value)&&(o=setTimeout(s,A.value?Math.min(e,Hi):e))},l=()=>{clearTimeout(o),!document.hidden&&
!Ee.value&&s()};document.addEventListener("visibilitychange",l),Ee.subscribe(()=>et(l))}var Uo=()=>qo().catch(()=>{});async function Oo(){Fe.value=await ee("/qu\
orlite/me").catch(e=>(e instanceof Q&&e.status===401&&(He.value=null),Fe.value)),Ee.value=!x("status")}async function Bo(){await Oo(),Ee.value||(nt.value=(await No().
catch(()=>[])).map(Io)),Do(Fi,qo),Do(gt*1e3,Vi,Gi),He.subscribe(e=>{e&&Oo()})}var zi=new Intl.NumberFormat("en-US"),C=e=>zi.format(Math.round(e)),M=(e,t,n=`${t}s`)=>`${C(e)} ${e===1?t:n}`;function _t(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:Y(e)}function Y(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Ho=["B","kB","MB","GB","TB"];function te(e){let t=0;for(;e>=1e3&&t<Ho.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Ho[t]}`}var Fo=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),It=e=>String(e).padStart(2,"0");function st(e){let t=new Date(
e),n=`${It(t.getHours())}:${It(t.getMinutes())}`,o=`${t.getFullYear()}-${It(t.getMonth()+1)}-${It(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var de=e=>`${st(e)}:${It(new Date(e).getSeconds())}`;function ve(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Qi=Symbol.for("pv"),Ji=0;function r(e,t,n,o,i,s){t||(t={});var a,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?a=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Qi,__v:--Ji,__i:-1,__u:0};return(i||s)&&(p.__source=i,p.__self=s),R.vnode&&R.vnode(p),p}var mr="timeout=5s";function kn(e,t){let[n,o]=_({data:null,error:""}),[i,s]=_(0);return L(()=>{let a=new AbortController,l=0,c=async()=>{try{o({data:await ee(`${e}\
&${mr}`,{signal:a.signal}),error:""})}catch(u){if(a.signal.aborted)return;o(({data:f})=>({data:f,error:u.message}))}p()},p=()=>{t&&!a.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{a.abort(),clearTimeout(l)}},[e,i]),{...n,reload:()=>s(a=>a+1)}}function Tn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(w,{children:[t&&!A.value&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",
title:n.map(o=>o.error).join(`
`),children:[ve(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Cn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Wo="Recent events",Yi=5e3;function Xi({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
=======
var $,Yr,Qn,De,zn,an,Xr,on,Zr,Yn,Jn,ba,Et=Symbol.for("pv"),ln={},cn=[],va=/^m(i|n|o|s|text|space)$/,eo=Array.isArray,Xn=cn.slice,ze=Object.assign;function Ge(e){
e&&e.parentNode&&e.remove()}function to(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Xn.call(arguments,2):n),Ct(e,i,o,a,null)}function Ct(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Et,__v:a||++Yr,__i:-1,__u:0};return!a&&$.vnode&&$.
vnode(s),s}function w(e){return e.children}function ct(e,t){this.props=e,this.context=t,this.__g=0}function Je(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Je(e.__,e.__i+1)}function Jr(e){(8&e.__g||(e.__g|=8,De.push(e),an++))&&zn==
$.debounceRendering||((zn=$.debounceRendering)||queueMicrotask)(no)}function no(){try{for(var e,t,n,o,a,s,i,l=1;De.length;)if($.__k&&$.__k(),De.length>l&&De.sort(
Xr),e=De.shift(),l=De.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=ze({constructor:Et},t)).__v=t.__v+1,$.vnode&&$.vnode(n),Zn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||Je(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,ao(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(an=De.length)&&(zn||queueMicrotask)(no)}}function ro(e,t,n,o,a,s,i,l,c,p,u){var f,m,d,g,h,b,v,x=o.__k||cn;for(eo(
t)||(t=[t]),c=_a(n,t,x,c,b=t.length),f=0;f<b;f++)(d=n.__k[f])!=null&&(m=~d.__i&&x[d.__i]||ln,d.__i=f,v=Zn(e,d,m,a,s,i,l,c,p,u),g=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&er(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||g,d)),h=h||g,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&v!==void 0?
c=v:g&&(c=g.nextSibling):c=oo(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=h,c}function _a(e,t,n,o,a){var s,i,l,c,p,u,f,m,d,g=n.length,h=g,b=0,
v=0,x=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=x[s]=Ct(null,i):eo(
i)?i=x[s]=Ct(w,{children:i}):i.constructor===Et&&i.__b?i=x[s]=Ct(i.type,i.props,i.key,i.ref,i.__v):x[s]=i,c=s+b,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=ya(i,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?b--:p==c+1?b++:p!=c&&(p>c?b--:b++,v=1)):(~p||(a>g?b--:a<g&&b++),typeof i.type!="function"&&(i.__u|=4))):x[s]=
null;if(v){for(u=[],f=[],s=0;s<a;s++)if((i=x[s])&&16&i.__u){for(b=0,m=u.length;b<m;)u[d=b+m>>1]<i.__i?b=d+1:m=d;u[b]=i.__i,f[s]=b+1}for(b=u.length;s--;)f[s]&&(f[s]==
b?b--:x[s].__u|=4)}if(h)for(s=0;s<g;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Je(l)),tr(l,l));return o}function oo(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=oo(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Je(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function ya(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Qr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function rn(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Qr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Qr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=Jn[t]||(Jn[t]=wa(t)),(e.__a||(e.__a={}))[t]=Yn,s=t!=(t=t.replace(Zr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function wa(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[on]==null)t[on]=Yn++;else if(t[on]<this.__a[e])return;return n($.event?$.event(t):t)}}}function Zn(e,t,n,o,a,s,i,l,c,p){var u,f,
m,d,g,h,b,v,x,D,N,B,C,K,re,tn,oe,Ee,S=t.type;if(t.constructor!==Et)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,f=s=[],u.nodeType==8?l=sn(u,s):s.push(
u),l=s[0]||l),(u=$.__b)&&u(t);e:if(typeof S=="function"){m=i.length;try{if(v=t.props,x=(u=S.prototype)&&u.render,D=(u=S.contextType)&&o[u.__c],N=u?D?D.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(x?t.__c=d=new S(v,N):(t.__c=d=new ct(v,N),d.constructor=S,d.render=Sa),D&&D.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),x&&(d.__s||(d.__s=d.state),S.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=ze({},d.__s)),ze(d.__s,S.getDerivedStateFromProps(v,d.
__s)))),g=d.props,h=d.state,d.__v=t,n.__c){if(v!==g&&x&&!S.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(v,N),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(v,d.__s,N)===!1){t.__v!=n.__v&&(d.props=v,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(k){k&&(k.__=t)}),cn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Je(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
v,d.__s,N),x&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(g,h,b)})}else x&&!S.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
x&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=N,d.props=v,d.__P=e,d.__g&=-5,B=$.__r,C=x?1:25;do d.__g&=-9,B&&B(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--C);x&&(cn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=ze({},o,d.getChildContext())),x&&n.__c&&d.getSnapshotBeforeUpdate&&
(b=d.getSnapshotBeforeUpdate(g,h)),K=u&&u.type===w&&u.key==null?u.props.children:u,v.__P&&(u=l,a=(e=v.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(k){k&&tr(k,k)}),n.__k=null),l=n.__k&&Je(n,0)),l=ro(e,K,t,n,o,a,s,i,l,c,p),v.__P&&(t.__e=null,l=u),t.__u&=-161,f&&f.some(Ge),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(k){if(i.length=m,t.__v=null,c||s)if(k&&k.then){if(t.__u|=128|c,s){for(~(oe=s.indexOf(l||void 0))||(oe=s.length);(Ee=s[oe-1])&&Ee.nodeType==
8;)oe--;for(;oe<s.length;oe++)if(Ee=s[oe])if(s[oe]=null,re){if(Ee==tn)break}else{if(Ee.nodeType!=8)break;Ee.data.startsWith("$s")&&(tn=sn(re=Ee))}}if(!re){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;re=l}(u=sn(re=t.__c.__z||(t.__c.__z=re)))?(t.__e=re,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Ge);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(F){F&&(F.__=t)}),k&&k.then||so(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),$.__e(k,t,n)}}else l=t.__e=xa(n.__e,
t,n,o,a,s,i,c,p,e);return(u=$.diffed)&&u(t),l}function sn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function so(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(so))}function ao(e,t,n){
for(var o=0;o<n.length;)er(n[o++],n[o++],n[o++]);$.__c&&$.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){$.__e(s,a.__v)}})}
function xa(e,t,n,o,a,s,i,l,c,p){var u,f,m,d,g,h,b,v,x=n.props||ln,D=t.props,N=t.type;if(N=="svg"?a="http://www.w3.org/2000/svg":N=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((g=s[u])&&(N?g.localName==N:g.nodeType==3)){e=g,s[u]=null;break}}if(!e){if(v=
p.ownerDocument||document,!N)return v.createTextNode(D);e=v.createElementNS(a,N,D.is?D:p),l&&($.__m&&$.__m(t,s),l=!1),s=null}if(N){if(p=N=="template"&&e.content||
e,s=N=="textarea"&&D.defaultValue!=null?null:s&&Xn.call(p.childNodes),!l&&s)for(x={},u=0;u<e.attributes.length;u++)x[(g=e.attributes[u]).name]=g.value;for(u in x)
g=x[u],u=="dangerouslySetInnerHTML"?m=g:u=="children"||u in D||u=="value"&&"defaultValue"in D||u=="checked"&&"defaultChecked"in D||rn(e,u,null,g,a);for(u in D)g=
D[u],u=="children"?d=g:u=="dangerouslySetInnerHTML"?f=g:u=="value"?h=g:u=="checked"?b=g:l&&typeof g!="function"||x[u]===g||rn(e,u,g,x[u],a);f?(l||m&&(f.__html==
m.__html||f.__html==e.innerHTML)||(e.innerHTML=f.__html),t.__k=[]):(m&&(e.textContent=""),(N=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&va.test(
N))&&(a="http://www.w3.org/1999/xhtml"),ro(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&Je(n,0),l,c),s&&s.some(Ge)),l&&N!="textarea"||(u="value",N=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&(N!="progress"||h)||rn(e,u,h,x[u],a),u="checked",b!=null&&b!=e[u]&&rn(e,u,b,x[u],a))}else x===D||l&&e.data==D||(e.data=D);return e}function er(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){$.__e(a,n)}}function tr(e,t,n){
var o,a,s,i;if($.unmount&&$.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||er(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
$.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&tr(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=sn(o,s=[]))&&
(o==e.__e&&s.some(Ge),Ge(a),Ge(o)),Ge(e.__e)),e.__e=e.__c=e.__=null}function Sa(e,t,n){return this.constructor(e,n)}function io(e,t){var n,o,a,s;$.__&&$.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Ct(w,{children:[e]}),a=[],s=[],Zn(t,t.__k,o||ln,ln,t.namespaceURI,o?null:t.firstChild?Xn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),ao(a,t.__k,s),t.__k.props.children=null}$={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw an=0,e}},Yr=0,Qn=function(e){
return e!=null&&e.constructor===Et},ct.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=ze({},this.state)),typeof e=="function"&&(e=
e(ze({},n),this.props)),e&&(ze(n,e),this.__v&&(t&&this.__k.push(t),Jr(this)))},ct.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Jr(
this))},ct.prototype.render=w,De=[],an=0,Xr=function(e,t){return e.__v.__b-t.__v.__b},on=Symbol(),Zr=/(PointerCapture)$|Capture$/i,Yn=0,Jn={},ba=0;var go,se,lo,nr=Object.is,Rt=0,bo=[],un=[],V=$,co=V.__r,uo=V.diffed,po=V.__c,mo=V.unmount;function dn(e){var t=go++;V.__h&&V.__h(se,t,Rt||e),Rt=0;var n=se.__H||
(se.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return Rt=1,ka(_o,e)}function ka(e,t,n){var o,a=dn(2);return a.t=e,a.__c||(a.__=[n?n(t):_o(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);nr(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=se,se.__f||(se.__f=!0,se.shouldComponentUpdate=(o=se.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,nr(m.__[0],m.__N[0])||(u=!0))}),o){var f=o.call(this,
s,i,l);return p?f||u:f}return!p||u}))),a.__}function M(e,t){var n=dn(3);!V.__s&&or(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,se.__H.__h.push(n))}function ue(e,t){var n=dn(
4);!V.__s&&or(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,se.__h.push(n))}function O(e){return Rt=5,$e(function(){return{current:e}},[])}function $e(e,t){var n=dn(7);return or(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function pn(e,t){return Rt=8,$e(function(){return e},t)}function vo(e){for(var t,n=[],o=function(){try{$t(t)}catch(a){e?V.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=un.shift();)o();un=n}function Ta(){
var e;do for(vo(1);e=bo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some($t),t.__h.some(rr),t.__h=[]}catch(n){t.__h=[],V.__e(n,e.__v)}}while(un.length)}V.__k=vo,
V.__r=function(e){co&&co(e);var t=e.__c,n=t.__H;n&&(se==t?t.__h=[]:(n.__h.some($t),n.__h.some(rr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),se=t,go=0},V.diffed=function(e){uo&&uo(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ho(bo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),se=null},
V.__c=function(e,t){t.some(function(n){try{n.__h.some($t),n.__h=n.__h.filter(function(o){return!o.__||rr(o)})}catch(o){n.__h=[function(){throw o}]}}),po&&po(e,t)},
V.unmount=function(e){mo&&mo(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,ho(un.push(a))}else $t(a)}catch(s){t=s}}),o.__H=void 0,t&&V.__e(t,o.__v))};var fo=typeof requestAnimationFrame=="function";function Ca(e){
var t=function(){clearTimeout(n),fo&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=fo&&requestAnimationFrame(t)}function ho(e){e!=1&&lo==V.requestAnimationFrame||
((lo=V.requestAnimationFrame)||Ca)(Ta)}function $t(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function rr(e){e.__c=e.__()}function or(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!nr(n,e[o])})}function _o(e,t){return typeof t=="function"?t(e):t}var Ea=Symbol.for("preact-signals");function gn(){if(Re>1)Re--;else{var e,t=!1;for((function(){var a=fn;for(fn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();Lt!==void 0;){var n=Lt;for(Lt=void 0,mn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&wo(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(mn=0,Re--,t)throw e}}function ar(e){if(Re>0)return e();sr=++$a,Re++;try{return e()}finally{gn()}}var Pt,q=void 0;function Qe(e){
var t=q,n=Pt;q=void 0,Pt=void 0;try{return e()}finally{q=t,Pt=n}}var Lt=void 0,Re=0,mn=0,$a=0,sr=0,fn=void 0,hn=0;function yo(e){if(q!==void 0){var t=e.n;if(t===
void 0||t.t!==q)return t={i:0,S:e,p:q.s,n:void 0,t:q,e:void 0,x:void 0,r:t},q.s!==void 0&&(q.s.n=t),q.s=t,e.n=t,32&q.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=q.s,t.n=void 0,q.s.n=t,q.s=t),t}}function j(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}j.prototype.brand=Ea;j.prototype.h=function(){return!0};j.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Qe(function(){var o;(o=t.W)==null||o.call(t)}))};j.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&Qe(function(){var a;(a=t.Z)==null||a.call(t)}))}};j.prototype.
subscribe=function(e){var t=this;return Pe(function(){var n=t.value;Qe(function(){return e(n)})},{name:"sub"})};j.prototype.valueOf=function(){return this.value};
j.prototype.toString=function(){return this.value+""};j.prototype.toJSON=function(){return this.value};j.prototype.peek=function(){var e=this;return Qe(function(){
return e.value})};Object.defineProperty(j.prototype,"value",{get:function(){var e=yo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(mn>100)throw new Error("Cycle detected");(function(n){Re!==0&&mn===0&&n.l!==sr&&(n.l=sr,fn={S:n,v:n.v,i:n.i,o:fn})})(this),this.v=e,this.i++,hn++,Re++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{gn()}}}});function y(e,t){return new j(e,t)}function wo(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function xo(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function So(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function Ye(e,t){j.call(this,void 0,t),this.x=e,this.s=void 0,this.g=hn-1,this.f=4}Ye.prototype=new j;Ye.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===hn))return!0;if(this.g=hn,this.f|=1,this.i>0&&!wo(this))return this.f&=-2,!0;var e=q;try{xo(this),q=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return q=e,So(this),this.f&=-2,!0};Ye.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}j.prototype.S.call(this,e)};Ye.prototype.U=function(e){if(this.t!==void 0&&(j.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Ye.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Ye.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=yo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function ge(e,t){return new Ye(e,t)}function ko(e){var t=e.j;if(e.j=void 0,typeof t=="function"){Re++;var n=q;
q=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,ir(e),o}finally{q=n,gn()}}}function ir(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,ko(e)}function Ra(e){
if(q!==this)throw new Error("Out-of-order effect");So(this),q=e,this.f&=-2;try{8&this.f&&ir(this)}finally{gn()}}function ut(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Pt&&Pt.push(this)}ut.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};ut.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,ko(this),xo(this),Re++;var e=q;
return q=this,Ra.bind(this,e)};ut.prototype.N=function(){2&this.f||(this.f|=2,this.u=Lt,Lt=this)};ut.prototype.d=function(){this.f|=8,1&this.f||ir(this)};ut.prototype.
dispose=function(){this.d()};function Pe(e,t){var n=new ut(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var To,vn,bn,Pa=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Co=[];Pe(function(){To=this.N})();function dt(e,t){$[e]=t.bind(null,$[e]||function(){})}function Nt(e){if(bn){var t=bn;bn=void 0,t()}bn=e&&e.S()}function Eo(e){
var t=this,n=e.data,o=Na(n);o.name="ReactiveDom",o.value=n;var a=$e(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=ge(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=ge(function(){return!Array.isArray(p.value)&&!Qn(p.value)}),f=Pe(function(){if(this.N=$o,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){f(),m.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}Eo.displayName="ReactiveTextNode";Object.defineProperties(j.prototype,{constructor:{configurable:!0,value:to(w,null).constructor},type:{configurable:!0,
value:Eo},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});dt("__b",function(e,t){if(Nt(),
vn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof j&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
dt("__r",function(e,t){if(e(t),t.type!==w){Nt();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return Pe(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;Pa&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),vn=o,Nt(n)}});dt("__e",function(e,t,n,o){Nt(),vn=void 0,e(t,n,o)});dt("diffed",function(e,t){Nt(),vn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=La(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function La(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=y(n);return{o:function(i,l){s.value=i,
o=l},d:Pe(function(){this.N=$o;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}dt("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});dt("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});ct.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Na(e,t){return $e(function(){return y(e,t)},[])}var Ma=function(e){queueMicrotask(function(){queueMicrotask(e)})};function Aa(){ar(function(){for(var e;e=Co.shift();)To.call(e)})}function $o(){Co.push(this)===1&&($.requestAnimationFrame||Ma)(Aa)}var qe=y(null),G=class extends Error{constructor(n,o){super(o);this.status=n}status},ke=class extends Error{},Oa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},de=e=>new URL(`..${e}`,location.href).href;function lr(){let e=qe.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function Z(e,t={}){let n;try{n=
await fetch(de(e),{...t,headers:{"x-quorlite-console":"1",...lr(),...t.headers},credentials:qe.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.
aborted?a:new ke("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new ke(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new G(n.status,o||Oa[n.status]||`The node returned HTTP ${n.
status}.`)}async function te(e,t){return(await Z(e,t)).json()}async function*_n(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function yn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(de(e))].join(" ")}function Ro(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*wn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var cr=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function Po(e,t,n,o,a){let s=[];for(let[
p,u]of wn(n,`${o}_bucket`)){if(!p.includes(a))continue;let f=cr(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([f==="+Inf"?1/0:Number(f),m])}s.sort((p,u)=>p[0]-
u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,u]}return l}async function Lo(){let{step_s:e,samples:t}=await te("/quorlite/metrics"),n=Date.now()/1e3;return t.map((o,a)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
a)*e))}var pt=3,be=300,Da=5,No=(e,t)=>[...wn(e,t)].reduce((n,[,o])=>n+o,0);function ur(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-Da)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<pt/2?[n,e.at(-3)]:[t,n],c=d=>{let g=l?No(i,d)-No(l,d):
NaN;return g<0?NaN:g/(s(i)-s(l))},p=d=>o&&o!==t?Po(d,o,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,u=t.get("quorlite_raft_is_leader")===
1,f=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...wn(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,lag:u?Object.fromEntries(m.map(([d,
g])=>[cr(d,"follower"),g])):{"":f},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var qa=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function Mo(e,t){let n="quorlite_write_stage_duration_seconds";return qa.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??
0)-(e.get(`${n}_${p}${s}`)??0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var L=y(null),I=y([]),Ue=y([]),Ze=y(null),pr=y(null),Xe=y([]),Le=y({user:null,permissions:["all"]}),Ie=y(!1),P=y(null),dr=new Map,R=ge(()=>L.value?.store.node_id??
""),z=ge(()=>I.value.find(e=>e.leader&&e.reachable)?.id??L.value?.store.leader?.node_id??""),Be=ge(()=>R.value!==""&&z.value===R.value),ft=ge(()=>I.value.some(e=>e.
id===R.value&&!e.voter&&!e.catching_up)),et=ge(()=>L.value!==null&&z.value===""&&P.value===null),xn=e=>Ue.value.some(t=>t.name===e),T=e=>Le.value.permissions.some(
t=>t==="all"||t===e),Ia=2e3,Ua=5e3,Mt=ge(()=>Math.max(L.value?.store.raft?.commit_index??0,...I.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function At(e){
if(e.leader&&e.reachable)return 0;let t=Ze.value?.get(`quorlite_raft_follower_lag_entries{follower="${e.id}"}`),n=e.applied_index&&Mt.value-e.applied_index;return e.
quarantine||Number.isNaN(t)?n:t??n}function Ba(e){let t=Date.now();I.value=e;for(let n of e){let o=At(n),a=(dr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&
dr.set(n.id,[...a,{at:t,behind:o}])}}function Sn(e){let t=dr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*
1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function Do(){let[e,t,n]=await Promise.all([te("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof
G&&o.status===503)return{nodes:[]};throw o}),te("/status"),te("/quorlite/problems?timeout=2s")]);Ue.value=n.problems,L.value=t,Ba(e.nodes)}var mt=[],Ha='quorlit\
e_write_stage_duration_seconds_count{stage="apply"}',Fa=60/pt+1;async function Ka(){let e=Ro(await(await Z("/metrics")).text());e.set("at",Date.now()/1e3),Ze.value=
e,Xe.value=[...Xe.value,qo(e)].slice(-be),pr.value=mt.find(t=>t.has(Ha))??null}function qo(e){return mt.push(e),mt.length>Fa&&mt.shift(),ur(mt)}function ja(e){mt.
length=0;let t=Array.from({length:Math.min(be,e)},()=>ur([]));Xe.value=[...Xe.value,...t].slice(-be)}function Ao(e,t,n=()=>{}){let o=0,a=Date.now(),s=async()=>{
let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),P.value=null}catch(p){p instanceof ke&&(P.value??=Date.now()),p instanceof G&&p.status===
401&&(Ie.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||Ie.value)&&(o=setTimeout(s,P.value?Math.min(e,Ia):e))},l=()=>{clearTimeout(o),!document.hidden&&
!Ie.value&&s()};document.addEventListener("visibilitychange",l),Ie.subscribe(()=>Qe(l))}var Io=()=>Do().catch(()=>{});async function Oo(){Le.value=await te("/qu\
orlite/me").catch(e=>(e instanceof G&&e.status===401&&(qe.value=null),Le.value)),Ie.value=!T("status")}async function Uo(){await Oo(),Ie.value||(Xe.value=(await Lo().
catch(()=>[])).map(qo)),Ao(Ua,Do),Ao(pt*1e3,Ka,ja),qe.subscribe(e=>{e&&Oo()})}var Wa=new Intl.NumberFormat("en-US"),E=e=>Wa.format(Math.round(e)),A=(e,t,n=`${t}s`)=>`${E(e)} ${e===1?t:n}`;function ht(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:J(e)}function J(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Bo=["B","kB","MB","GB","TB"];function ne(e){let t=0;for(;e>=1e3&&t<Bo.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Bo[t]}`}var Ho=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),Ot=e=>String(e).padStart(2,"0");function tt(e){let t=new Date(
e),n=`${Ot(t.getHours())}:${Ot(t.getMinutes())}`,o=`${t.getFullYear()}-${Ot(t.getMonth()+1)}-${Ot(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var pe=e=>`${tt(e)}:${Ot(new Date(e).getSeconds())}`;function He(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Va=Symbol.for("pv"),Ga=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Va,__v:--Ga,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),$.vnode&&$.vnode(p),p}var mr="timeout=5s";function kn(e,t){let[n,o]=_({data:null,error:""}),[a,s]=_(0);return M(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await te(`${e}\
&${mr}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:f})=>({data:f,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function Tn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(w,{children:[t&&!P.value&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",
title:n.map(o=>o.error).join(`
`),children:[He(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Cn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Fo="Recent events",za=5e3;function Ja({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
>>>>>>> 0abf2cbf (wip)
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:de(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
<<<<<<< HEAD
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Zi(){let[e,t]=_(""),n=kn("/quorlite/events?lim\
it=1000",Yi),o=n.data?.events??[],i=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Wo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:i.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(Tn,{activity:n}),n.data?r(Xi,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Ko(){return x("status")?r(Zi,{}):r(Cn,{title:Wo,permission:"status"})}var pe=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},jo=34,ea=92,ta=91,na=93,Vo=123,ra=125,oa=3,Go=4,sa=5,
En=class{constructor(t){this.onRows=t}onRows;#r=0;#i=!1;#a=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,i=s=>{let a=t.slice(n,s);this.#e?this.#n+=
a:this.#s+=a,n=s};for(let s=0;s<t.length;s++){let a=t.charCodeAt(s);if(this.#i){this.#a?this.#a=!1:a===ea?this.#a=!0:a===jo&&(this.#i=!1);continue}if(a===jo)this.#i=
!0;else if(a===ta||a===Vo)this.#r++,this.#r===oa&&a===Vo&&this.#o++,this.#r===sa&&!this.#e&&(i(s),this.#l());else if(a===na||a===ra){if(this.#r--,!this.#e)continue;
if(this.#r===Go)i(s+1),o=this.#n.length;else if(this.#r<Go){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return i(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,ca(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},ia=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,aa=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function la(e){return aa(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function ca(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(ia,la):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let i=0;i<
o.length;i++){let s=o[i];if(typeof s!="object"||s===null)continue;let a=s;o[i]=Array.isArray(s)?Uint8Array.from(s):"real"in a?new pe(a.real):BigInt(a.integer)}return n}var Ut="stored_values&lossy_text",Qo=["weak","linearizable","strong","none"];function zo(e){return e instanceof pe?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function it(e){return`[${e.map(({sql:n,values:o=[],named:i={}})=>{let s=Object.entries(i).map(([l,c])=>`${JSON.stringify(
l)}:${zo(c)}`),a=[...o.map(zo),...s.length?[`{${s.join()}}`]:[]];return a.length?`[${[JSON.stringify(n),...a].join()}]`:JSON.stringify(n)}).join()}]`}var je=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),ua={"content-type":"application/json"};async function Oe(e,t,n,o={}){let i=await ne(e,{method:"POST",body:it(t),...o,
headers:{...ua,...o.headers}}),s=new En(n),a=new TextDecoder,l=i.body?.getReader(),c=u=>i.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:f}=await l.read();if(u)break;if(!s.push(a.
decode(f,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var at=S(!0),lt=()=>({sql:`PRAGMA fore\
ign_keys=${at.value?"ON":"OFF"}`});async function qe(e,t,n,o){let i=await Oe(e,[lt(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...a]=i.results??[];return{...i,results:a,error:i.
error??s?.error}}async function ct(e,t="",n){let o=e.map(()=>[]),i=await Oe(`/db/query?${Ut}&skip_statistics${t}`,e,(a,l,c)=>!!o[a]?.push(...c),n),s=i.error??i.
results.find(a=>a.error)?.error;if(s)throw new Error(s);return i.results.map((a,l)=>({columns:a.columns??[],rows:o[l]??[]}))}var H=S(null),$n=S(""),da=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
=======
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Qa(){let[e,t]=_(""),n=kn("/quorlite/events?lim\
it=1000",za),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Fo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(Tn,{activity:n}),n.data?r(Ja,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Ko(){return T("status")?r(Qa,{}):r(Cn,{title:Fo,permission:"status"})}var me=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},jo=34,Ya=92,Xa=91,Za=93,Wo=123,ei=125,ti=3,Vo=4,ni=5,
En=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===Ya?this.#i=!0:i===jo&&(this.#a=!1);continue}if(i===jo)this.#a=
!0;else if(i===Xa||i===Wo)this.#r++,this.#r===ti&&i===Wo&&this.#o++,this.#r===ni&&!this.#e&&(a(s),this.#l());else if(i===Za||i===ei){if(this.#r--,!this.#e)continue;
if(this.#r===Vo)a(s+1),o=this.#n.length;else if(this.#r<Vo){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,ai(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},ri=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,oi=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function si(e){return oi(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function ai(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(ri,si):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new me(i.real):BigInt(i.integer)}return n}var Dt="stored_values&lossy_text",zo=["weak","linearizable","strong","none"];function Go(e){return e instanceof me?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function nt(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${Go(c)}`),i=[...o.map(Go),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Fe=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),ii={"content-type":"application/json"};async function Ne(e,t,n,o={}){let a=await Z(e,{method:"POST",body:nt(t),...o,
headers:{...ii,...o.headers}}),s=new En(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:f}=await l.read();if(u)break;if(!s.push(i.
decode(f,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var qt=y(!0),rt=()=>({sql:`PRAGMA fore\
ign_keys=${qt.value?"ON":"OFF"}`});async function Me(e,t,n,o){let a=await Ne(e,[rt(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function ot(e,t="",n){let o=e.map(()=>[]),a=await Ne(`/db/query?${Dt}&skip_statistics${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.
results.find(i=>i.error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var H=y(null),$n=y(""),li=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
>>>>>>> 0abf2cbf (wip)
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_for\
eign_key_list(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN\
 pragma_index_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
<<<<<<< HEAD
z=e=>e==null?"":String(e);function pa([e,t,n,o,i]){let s=new Map;for(let[a,l,c,p]of e?.rows??[]){let u={name:z(a),type:z(l),withoutRowid:c===1,sql:z(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[a,l,c,p,u,f,m]of t?.rows??[]){if(m===1)continue;let d={name:z(l),type:z(c).toLowerCase(),notNull:p===
1,key:Number(f),generated:m!==0};s.get(z(a))?.columns.push({...d,default:u===null?null:z(u)})}for(let[a,l,c,p,u,f]of n?.rows??[]){let m=s.get(z(a))?.foreignKeys??
[],d=m.find(b=>b.id===l)??{id:Number(l),from:[],table:z(p),to:[],onDelete:z(f)};m.includes(d)||m.push(d),d.from.push(z(c)),u!==null&&d.to.push(z(u))}for(let[a,l,
c,p,u]of o?.rows??[]){let f=s.get(z(a))?.indexes??[],m=f.find(d=>d.name===l)??{name:z(l),unique:c===1,isExplicit:p==="c",columns:[]};f.includes(m)||f.push(m),m.
columns.push(u===null?"(expression)":z(u))}for(let[a,l,c]of i?.rows??[])s.get(z(a))?.triggers.push({name:z(l),sql:z(c)});for(let a of s.values())for(let l of a.
foreignKeys)l.to.length===0&&(l.to=fr(s.get(l.table)));return{tables:[...s.values()]}}var fr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(
t=>t.name);async function se(e="weak"){try{H.value=pa(await ct(da,`&level=${e}`)),$n.value=""}catch(t){if(e!=="none")return se("none");$n.value=t.message}}var Jo=e=>[
"CREATE","DROP","ALTER"].includes(e);var Bt=S(""),Yo=0;function X(e){Bt.value=e,clearTimeout(Yo),Yo=setTimeout(()=>Bt.value="",4e3)}async function j(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}X(t)}function Xo(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var V=S(null);function $e(e){let t=O(null);return ce(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function Zo(){let e=V.value;return e&&r(ma,{options:e},e.title)}function ma({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>V.value=null,i=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),V.value===e&&o()}catch(l){let c=l instanceof Q&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:a}=e;return r($e,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>j(
yn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(fa,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),i()},children:[a&&r("label",{class:"typed",children:["Type ",r("code",{children:a}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||a!==void 0&&t.typed!==a,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function fa({permission:e}){let[t,n]=_(He.peek()??{name:"",password:""}),o=i=>{
let s={...t,...i};n(s),s.name&&s.password&&(He.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:i=>o({name:i.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:i=>o({password:i.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Rn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:at.value,disabled:e,onChange:t=>at.value=t.currentTarget.checked})," Foreign keys"]})}var Pn=()=>at.value?["Foreign keys are \
enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];function yt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new pe(ha(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var ha=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function es(e){let t=yt(e);return t===null?"NULL":t instanceof
pe?"number":t instanceof Uint8Array?"blob":"text"}var hr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function ts(e,t){let n=hr(e).map(i=>yt(t[i]??""));return e.
parameters.length>0&&e.parameters.every(i=>!i.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((i,s)=>[i.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var ga=300,Ht=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),_e=e=>e===null?"":e instanceof Uint8Array?`x'${Ht(e)}'`:String(e);function Re(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ht(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,ga).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function Ve(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:_e(e)}var ns=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Pe=e=>typeof e=="number"||typeof e=="bigint"||e instanceof pe,Z=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!ba.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,ba=new Set(
=======
Q=e=>e==null?"":String(e);function ci([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:Q(i),type:Q(l),withoutRowid:c===1,sql:Q(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,f,m]of t?.rows??[]){if(m===1)continue;let d={name:Q(l),type:Q(c).toLowerCase(),notNull:p===
1,key:Number(f),generated:m!==0};s.get(Q(i))?.columns.push({...d,default:u===null?null:Q(u)})}for(let[i,l,c,p,u]of n?.rows??[]){let f=s.get(Q(i))?.foreignKeys??
[],m=f.find(d=>d.id===l)??{id:Number(l),from:[],table:Q(p),to:[]};f.includes(m)||f.push(m),m.from.push(Q(c)),u!==null&&m.to.push(Q(u))}for(let[i,l,c,p,u]of o?.rows??
[]){let f=s.get(Q(i))?.indexes??[],m=f.find(d=>d.name===l)??{name:Q(l),unique:c===1,isExplicit:p==="c",columns:[]};f.includes(m)||f.push(m),m.columns.push(u===null?
"(expression)":Q(u))}for(let[i,l,c]of a?.rows??[])s.get(Q(i))?.triggers.push({name:Q(l),sql:Q(c)});for(let i of s.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=fr(s.get(l.table)));return{tables:[...s.values()]}}var fr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function ae(e="\
weak"){try{H.value=ci(await ot(li,`&level=${e}`)),$n.value=""}catch(t){if(e!=="none")return ae("none");$n.value=t.message}}var Jo=e=>["CREATE","DROP","ALTER"].includes(
e);var It=y(""),Qo=0;function Y(e){It.value=e,clearTimeout(Qo),Qo=setTimeout(()=>It.value="",4e3)}async function W(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}Y(t)}function Yo(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var X=y(null);function Te(e){let t=O(null);return ue(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function Xo(){let e=X.value;return e&&r(ui,{options:e},e.title)}function ui({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>X.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),X.value===e&&o()}catch(l){let c=l instanceof G&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r(Te,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>W(
yn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(di,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function di({permission:e}){let[t,n]=_(qe.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(qe.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Rn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:qt.value,disabled:e,onChange:t=>qt.value=t.currentTarget.checked})," Foreign keys"]})}var Pn=()=>qt.value?["Foreign keys are \
enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];function gt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new me(pi(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var pi=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Zo(e){let t=gt(e);return t===null?"NULL":t instanceof
me?"number":t instanceof Uint8Array?"blob":"text"}var hr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function es(e,t){let n=hr(e).map(a=>gt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var mi=300,Ut=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),ve=e=>e===null?"":e instanceof Uint8Array?`x'${Ut(e)}'`:String(e);function Ae(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ut(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,mi).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function Ke(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:ve(e)}var ts=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
st=e=>typeof e=="number"||typeof e=="bigint"||e instanceof me,ee=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!fi.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,fi=new Set(
>>>>>>> 0abf2cbf (wip)
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var Ft=S(null);function Ie(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Ft.value=Ft.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var Ln=()=>r("svg",{viewBox:"\
<<<<<<< HEAD
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function rs(){let e=O(null),t=Ft.value;if(L(()=>{let s=()=>Ft.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),L(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let a=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Ft.value=null,t.button.focus()),l&&(s.preventDefault(),a.at((a.indexOf(document.activeElement)+l)%a.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,i={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:i,onKeyDown:n,children:t.actions.map(({name:s,red:a,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:a?"red":"",onClick:c,children:s}))})}var Ge=26,os=3,va=100,br=360,_a=64,ya=15e6,wa=0,gr=document.createElement("canvas").getContext("2d");function Sa(e){return gr?(gr.font="600 12px system-ui, sans\
=======
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function ns(){let e=O(null),t=Bt.value;if(M(()=>{let s=()=>Bt.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),M(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Bt.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var je=26,rs=3,hi=100,br=360,gi=64,bi=15e6,vi=0,gr=document.createElement("canvas").getContext("2d");function _i(e){return gr?(gr.font="600 12px system-ui, sans\
>>>>>>> 0abf2cbf (wip)
-serif",Math.ceil(gr.measureText(e).width)+28):br}var Nn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#i.className="\
grid-space",this.#i.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#i),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
<<<<<<< HEAD
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#i=document.createElement(
"div");#a=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++wa}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#i.style.height=`${Math.min(ya,t*Ge)}px`,this.#o&&this.#o.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
i=Math.min(va,this.#e),s=Array.from({length:i},(b,h)=>h);this.#c=t.map((b,h)=>{let v=s.map(g=>n(g,h)).filter(g=>g!==null);return this.options.numeric?.[h]??(v.length>
0&&v.every(Pe))});let a=t.map(b=>Math.min(br,Sa(this.options.sortable?`${b} \u2193`:b)));this.#l=a.map((b,h)=>{let v=Math.max(...s.map(g=>Re(n(g,h)).length),4);
return Math.round(Math.min(br,Math.max(56,b,v*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((b,h)=>b+h,l)-c,u=Math.min(c,Math.max(_a,a.at(-1)??
0)),f=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(b=>`${b}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${f}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+f}px`),this.#m()}#m(){let t=this.options.columns.map((n,o)=>{let i=document.
createElement("div");i.setAttribute("role","columnheader"),i.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),i.append(s),o===this.#s&&(i.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),i});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:i,link:s,numbered:a=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${i?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Ge}px`;let p=document.createElement("span");p.className="grid-number",a&&(p.textContent=C(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let f=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${f===null?"null":this.#c[u]?"num":""} ${i?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let b=f===null?void 0:s?.(l,u);if(b){
let h=document.createElement("a");h.href=b,h.tabIndex=-1,h.textContent=Re(f),m.append(h)}else m.textContent=Re(f);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Ge)-os),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Ge)+2*os);for(let[s,a]of this.#a)!t&&s>=n&&s<o||(a.remove(),
this.#a.delete(s));let i=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#a.has(s))continue;let a=this.#g(s);this.#a.set(s,a),i.append(a)}this.#i.
append(i),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,i=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),i&&this.#_(Number(i))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let i=this.#u(...this.#t);i?.classList.add("at"),i&&(i.id=`${this.#d}-at`)}#u(t,n){return this.#a.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Ge,[i,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Ge>this.element.scrollTop+s-i&&(this.element.scrollTop=o+Ge-s+i);let a=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;a<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:a),a+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
a+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#m(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#o=null;return}let n=a=>a===null?0:Pe(a)?1:typeof a=="string"?2:3,o=Array.from({length:this.#e},(a,l)=>this.options.value(l,t)),i=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(a,l)=>l).sort((a,l)=>{let[c,p]=[o[a],o[l]],u=(i[a]??0)-(i[l]??0);return u?u*s:c<p?-s:c>p?s:a-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,i=Math.max(1,Math.floor(this.element.clientHeight/Ge)-2),s=t.ctrlKey||t.metaKey,a=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?a:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-i,o],PageDown:[n+i,o],Home:[0,o],End:[a,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
j(_e(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Mn(e){let t=O(null),n=O(null);return ce(()=>{let o=new Nn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ce(()=>n.current?.setRowCount(e.rows),[e.rows]),ce(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var xa=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,ka=e=>e>=1e9&&e<4e9;function vr(e){if(Pe(e))return[Number(
e),Number(e)/1e3].find(ka)??NaN;let t=typeof e=="string"&&xa.exec(e);if(!t)return NaN;let[,n,o="01",i="00",s="00",a="Z"]=t;return Date.parse(`${n}-${o}T${i}:${s}${a}`)/
1e3}function ss(e,t,n){let o=[];for(let i of e){let[s,a]=[i[t]??null,i[n]??null];if(s===null)continue;let l=vr(s);if(Number.isNaN(l))return null;o.push({time:l,
value:Pe(a)&&Number.isFinite(Number(a))?Number(a):null})}return o.sort((i,s)=>i.time-s.time),o[0]?.time===o.at(-1)?.time?null:[o.map(i=>i.time),o.map(i=>i.value)]}var _r=40,Ta=100;function is({result:e}){let{columns:t,rows:n,count:o}=e,[i,s]=_(null),[a,l]=_(null),c=t.map((g,y)=>n.slice(0,Ta).map(P=>P[y]??null).filter(P=>P!==
null)),p=c.map(g=>n.length>0&&g.every(Pe)),u=c.map(g=>g.length>0&&g.every(y=>!Number.isNaN(vr(y)))),f=p.findLastIndex((g,y)=>g&&!u[y]),m=i??(f>=0?f:p.lastIndexOf(
!0)),d=u.findIndex((g,y)=>g&&y!==m),b=a??(d>=0?d:Math.max(0,p.indexOf(!1))),h=he(()=>b===m?null:ss(n,b,m),[n,o,b,m]);if(m<0)return r("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let v=(g,y,P,$)=>r("label",{class:"pick",children:[g," ",r("select",{value:y,onChange:q=>P(Number(q.currentTarget.
value)),children:t.map((q,Te)=>$(Te)&&r("option",{value:Te,children:q}))})]});return r("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-lab\
el":"Chart",children:[r("p",{children:[v("Values",m,s,g=>p[g]===!0)," ",v("Labels",b,l,()=>!0),h&&r("span",{class:"soft",children:[" Showing ",M(h[0].length,"ro\
w"),". Drag to zoom, and double-click to reset."]}),!h&&n.length>_r&&r("span",{class:"soft",children:[" Showing the first ",_r," rows."]})]}),h?r(Ca,{name:t[m]??
"",series:h}):r(Ea,{rows:n.slice(0,_r),labels:b,values:m})]})}function Ca({name:e,series:t}){let n=O(null),[o,i]=_(null),[s,a]=_("");return L(()=>{import("./plot.js").
then(i,()=>a("Could not load the chart. Reload the page."))},[]),L(()=>n.current?o?.mountPlot(n.current,e,t):void 0,[o,e,t]),s?r("p",{role:"alert",children:s}):
r("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function Ea({rows:e,labels:t,values:n}){let o=s=>Math.abs(Number(s[n]??0)),i=Math.max(...e.
map(o),Number.MIN_VALUE);return r("div",{class:"bars",children:e.map(s=>r("div",{children:[r("span",{title:Re(s[t]??null),children:Re(s[t]??null)}),r("i",{style:{
width:`${o(s)/i*55}%`}}),r("b",{children:Re(s[n]??null)})]}))})}var as=1e4,ls=e=>`"${e.replaceAll('"','""')}"`,cs=e=>/^ |[",\r\n]/.test(e)?ls(e):e,$a=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/;
function Ra(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ht(e)}`:typeof e!="string"?String(e):$a.test(e)?ls(e):cs(e)}function Pa(e){return e instanceof
Uint8Array?`{"$blob":"${Ht(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var us={csv:e=>`${e.map(cs).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ds(e,t,n,o){return e==="csv"?`${n.map(i=>Ra(i,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(i=>Re(i).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((i,s)=>`${JSON.stringify(t[s])}:${Pa(i)}`).join()}}`}var ps=e=>e==="json"?`
]
`:"";function ms(e,t,n){return us[e](t)+n.map((o,i)=>ds(e,t,o,i===0)).join("")+ps(e)}var La={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function yr(e,t){
let{columns:n}=t,o=[],i=0,s=a=>{for(let l=0;l<a.length;l+=as)o.push(a.slice(l,l+as).map(c=>ds(e,n,c,i++===0)).join(""));return!0};if(t.state==="truncated"){X("F\
etching all rows\u2026");let a=await Oe(`/db/query?${Ut}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=a.error??a.results[0]?.error;if(l)return X(
`Download failed: ${l}`)}else s(t.rows);Xo([us[e](n),...o,ps(e)],`result.${e}`,La[e]),X(`${M(i,"row")} saved.`)}var Na=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*hs(e){for(let t of e.matchAll(Na)){let n=t[0],[o,i]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:i}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:i}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:i}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:i})}}var Ma=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),Aa=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ye=e=>Ma.has(e.verb);function Le(e){let t=[],n=[];for(let o of hs(e))o.kind!=="end"||Da(n)?n.push(o):(n.length&&t.push(fs(
e,n)),n=[]);return n.length&&t.push(fs(e,n)),t}function Da(e){let t=e.slice(0,4).map(i=>i.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function fs(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],i=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:Oa(t),parameters:i.filter((s,a)=>s==="?"||i.indexOf(s)===a),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function Oa(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&Aa.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function gs(e){if(e.verb!=="DROP")return;let t=[...hs(e.sql)],n=(i,s)=>t[i]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function wr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var qa=1e5,Ia=64*1024*1024,bs=1e3,Ua=5,jt=S([]),me=S(null),ie=S(null),F=S(null),ut="failed",wt="new";addEventListener("pagehide",()=>{F.value&&ne("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":F.value},keepalive:!0}).catch(()=>{}),F.value=null});function Vt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${Ut}&timings`}var Wt=[],Gt=()=>{jt.value=Wt.map(e=>({...e}))};
function vs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function Sr(e,t,n){
let o=0,i=!1;return(s,a,l)=>{let c=e[s];if(!c)return!0;c.columns=a.columns;let p=n?qa-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,f)=>u+f.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,i||
(i=!0,requestAnimationFrame(()=>{i=!1,Gt()})),!n||l.length<=p&&o<Ia}}var _s=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),An=({verb:e,words:t})=>_s(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function xr(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((i,s)=>{let a=t.results[s];i.seconds=
o,i.servedBy=t.servedBy,i.index=t.index,i.columns=a?.columns??i.columns,i.affected=_s(i.part.verb)?a?.rows_affected??0:void 0,i.warning=a?.warning??"",i.lastId=
a?.last_insert_id,i.error=a?.error??t.error??(a||t.isTruncated?"":"Skipped because an earlier statement failed."),i.state=t.isTruncated?"truncated":i.error?"fai\
led":"done"}),Gt()}function Kt(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Gt()}async function ys(e,t,n){let o=`/db/query${Vt(
t)}`;for(let i=1;;i++){let s=performance.now();try{let a=await(An(e.part)?qe:Oe)(o,[e.statement],Sr([e],s,!0),{signal:n});return ie.value=null,xr([e],a,s)}catch(a){
if(!(a instanceof Q&&a.status===503&&i<Ua)||n.aborted)return i>1&&(ie.value=null),Kt([e],a,n);ie.value={text:`${a.message.replace(/\.$/,"")}. Retrying in 1 s.`},
await new Promise(c=>setTimeout(c,bs))}}}async function ws(e,t,n,o){let i=performance.now(),s=()=>{ks(async a=>ws(e,t,n,a))};try{let a=e.map(m=>m.statement),c=`${e.
some(m=>ye(m.part)||/\breturning\b/i.test(m.part.sql))?"/db/request":"/db/execute"}${Vt(t)}`,u=await(e.some(m=>An(m.part))?qe:Oe)(c,a,Sr(e,i,!1),{signal:o,headers:{
"idempotency-key":n}});xr(e,u,i);let f=e.some(m=>m.error);u.code==="outcome_unknown"?ie.value={text:"The outcome of this write is unknown. It is safe to retry: \
the write will not be applied twice.",retry:s}:f&&e.length>1&&(ie.value={text:"All statements were rolled back."}),!f&&e.some(m=>Jo(m.part.verb))&&se()}catch(a){
Kt(e,a,o),a instanceof Q&&a.status===503?ie.value={text:"Nothing was written.",retry:s}:(a instanceof Ce||o.aborted)&&(ie.value={text:"The outcome of this write\
 is unknown. It is safe to retry: the write will not be applied twice.",retry:s})}}var Ba=["COMMIT","END","ROLLBACK"],kr=e=>Ba.includes(e.verb)&&!e.words.has("t\
o");function Ha(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>kr(n.part))}
async function Fa(e){let t=await Oe("/db/request",[lt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}async function Ss(e,t,n,o,i){let s=F.value?F.value===ut&&e.verb==="BEGIN":["BEGIN","SAV\
EPOINT"].includes(e.verb);if(F.value===ut){if(wt="new",!s&&!kr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
if(!s){if(F.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has alre\
ady failed")}}s&&(F.value=ut),wt==="new"&&(wt=await Fa(i));let a={"x-quorlite-session":wt};!s&&F.value&&(a["x-quorlite-transaction"]=F.value);let l=await Oe(`/d\
b/request${n}`,[t],o,{signal:i,headers:a});return l.session&&l.code!=="outcome_unknown"&&(wt=l.session,F.value=l.transaction??(s?ut:null)),l}async function Wa(e,t,n){
F.value||(wt="new");for(let[o,i]of e.entries()){let s=performance.now();try{xr([i],await Ss(i.part,i.statement,Vt(t),Sr([i],s,!1),n),s)}catch(a){let l=a instanceof
Q&&a.status===409||n.aborted,c=kr(i.part);l&&F.value&&!((c||i.part.verb==="RELEASE")&&n.aborted)&&(F.value=c?null:ut),Kt([i],a instanceof Q&&a.status===409?new Error(
JSON.parse(a.message).error):a,n)}if(i.error)return Kt(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function Tr(e){try{let{error:t}=await Ss(
{verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(t);ie.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){
let n=t instanceof Q&&t.status===409;n&&(F.value=null),ie.value={text:n?JSON.parse(t.message).error:t.message}}}var dt=S(null);function Dn(){dt.value?.abort(),dt.
value=null}async function xs(e){let t=new AbortController,{signal:n}=t;for(dt.value=t;!n.aborted&&Wt[0];){let{part:o,statement:i}=Wt[0];try{let s=await ne(`/db/\
subscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},body:it([i]),signal:n});for await(let a of _n(s)){let{error:l}=JSON.parse(
a);if(l)throw new Q(200,l);let c=vs(o,i,e.level);if(await ys(c,e,n),n.aborted)return;Wt=[c],Gt()}}catch(s){if(n.aborted)return;if(s instanceof Q&&s.status!==503)
return ie.value={text:`Could not watch this query: ${s.message}`},Dn()}await new Promise(s=>setTimeout(s,bs))}}async function ks(e){Dn(),me.value?.abort();let t=new AbortController;
me.value=t,ie.value=null;try{await e(t.signal)}finally{me.value===t&&(me.value=null)}}function Ts(e,t){let n=e.map(({part:o,statement:i})=>vs(o,i,t.level));return Wt=
n,Gt(),ks(async o=>{if(F.value||Ha(n))return Wa(n,t,o);if(n.some(i=>!ye(i.part)))return ws(n,t,je(),o);for(let i of n)o.aborted?Kt([i],null,o):await ys(i,t,o)})}
function Cs(e,t,n){if(!ye(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",i=o?n||"the lea\
der":t||"this node";return`read on ${i}${i===n&&(o||Ke.value)?", the leader,":""} at level ${e.level}`}var Ka=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function ja(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${M(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${M(e.count,"row")}`}function Es({settings:e}){let[t,n]=_(0),[o,
i]=_("rows"),s=jt.value,a=s[0]?.rows;L(()=>n(Math.max(0,s.length-1)),[a]);let l=s.findIndex(p=>p.state==="failed");L(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:ja(p)})]})),r("span",{class:"grow"}),ye(c.part)&&s.length===1&&!F.value&&
(c.state==="done"||dt.value)&&r("button",{"aria-pressed":dt.value!==null,title:"Refresh the result whenever it changes",onClick:()=>dt.value?Dn():void xs(e),children:"\
Watch"}),ye(c.part)&&Ka.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>i(p),children:u}))]}),r(Va,{}),r(Ga,{result:c,view:ye(c.part)?o:"rows"}),r(za,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:me.value?"Running\u2026":"Run a statement to see its results here."})}function Va(){
let e=ie.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Ga({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(Er,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${M(e.affected,"row")} changed${e.index?` at log \
index ${C(e.index)}`:""}.`,a=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+a}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(is,{result:e},e.columns.
join());let i={columns:e.columns,value:(s,a)=>e.rows[s]?.[a]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,a)=>o(_e(e.rows[s]?.[a]??null))};return r(
w,{children:[r(Mn,{source:e.rows,rows:e.count,options:i}),n!==null&&r($e,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),
r("form",{onSubmit:s=>(s.preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>j(n),children:"Copy"}),r("button",{class:"plain",
autofocus:!0,children:"Close"})]})]})]})}function Cr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"full index scan":"full tabl\
e scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Er({statement:e}){let[
t,n]=_(null);L(()=>{n(null);let i={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};ct([i],"&level=none").then(([s])=>{let a=new Map([[0,-1]]),l=(s?.rows??[]).map(([c,p,
,u])=>{let f=(a.get(p)??-1)+1;return a.set(c,f),{depth:f,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=he(()=>Array.isArray(t)&&t.some(i=>Cr(i)==="full t\
able scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"result-body",children:r(
"p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"plan",children:t.
map(i=>r("li",{class:Cr(i)==="full table scan"?"warn":"",style:{marginLeft:`${i.depth*24}px`},children:[r("code",{children:i.text}),r("span",{children:Cr(i)})]}))}),
t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every row of the ta\
ble. An index on the columns in the WHERE clause may avoid this."})]})}function za({result:e,settings:t}){let{columns:n,rows:o,state:i}=e,s=ye(e.part)?`/db/quer\
y${Vt(t)}`:"/db/request",a={type:"application/json",body:it(An(e.part)?[lt(),e.statement]:[e.statement])},l=c=>()=>j(ms(c,n,o),`${M(o.length,"row")} copied.`);return r(
"div",{class:"foot",children:[r("span",{role:"status",children:[i==="running"&&"Running\u2026 ",n.length>0&&`${i==="truncated"?"First ":""}${M(e.count,"row")} i\
n `,_t(e.seconds)]}),r("span",{children:i==="failed"?"":Cs(e,N.value,J.value)}),i==="truncated"&&r("span",{children:"Result truncated. Use Download to get all r\
ows."}),r("span",{class:"grow"}),n.length>0&&i!=="running"&&r(w,{children:[r(Ie,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"C\
opy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ie,{label:"Download all rows",actions:()=>[{name:"Download CS\
V",run:()=>{yr("csv",e)}},{name:"Download JSON",run:()=>{yr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>j(yn(s,a),"Copied as a curl comm\
and."),children:"Copy as curl"})]})}var Qa=100;function $r(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var qn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),fe=S(
$r("query.text","")),Qt=S(0),zt=S({}),Qe=S($r("query.history",[])),ze=S({level:"weak",freshness:"",strict:!1,...$r("query.settings",{})}),ae=null;function xt(e){
fe.value=e,ae?.setText(e),location.hash="query"}function In(){let e=ae?.selection();if(e&&e.from!==e.to){let n=fe.value.slice(0,e.from).split(`
`).length-1;return Le(fe.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=wr(Le(fe.value),Qt.value);return t?[t]:[]}function St(e){if(ae?.closeCompletion(),
e.length===0||A.value)return!0;let t=[...new Set(e.flatMap(o=>gs(o)??[]))];if(t.length===0)return $s(e),!0;let n=t.length===1?"table":"tables";return V.value={title:`\
Drop ${n} ${ve(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...Pn(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>$s(e)},!0}function $s(e){ae?.markErrorLine(0);let t=fe.value.trim();Qe.value=[t,
...Qe.value.filter(o=>o!==t)].slice(0,Qa),qn("query.history",Qe.value);let n=e.map(o=>({part:o,statement:ts(o,zt.value)}));Ts(n,ze.value).then(()=>ae?.markErrorLine(
jt.value.find(o=>o.state==="failed")?.part.line??0))}function Ja(){let e=fe.value,t=e===""?0:Qe.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Qe.value[t];return n===void 0||e!==""&&Qt.value!==e.length?!1:(ae?.setText(n),!0)}function Ya(){let e=O(null),[t,n]=_("");L(()=>{let i=!1;return import("./editor.js").
then(({mountEditor:s})=>{i||!e.current||(ae=s(e.current,{text:fe.value,statements:Le,onChange:(a,l)=>{fe.value=a,Qt.value=l,qn("query.text",a)},keys:{"Mod-Enter":()=>St(
In()),"Mod-Shift-Enter":()=>St(Le(fe.value)),ArrowUp:Ja}}),Qt.value=0,o(),ae.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{i=!0,ae?.destroy(),
ae=null}},[]);let o=()=>ae?.setSchema(Object.fromEntries((H.value?.tables??[]).map(i=>[i.name,i.columns.map(({name:s,type:a})=>({label:s,detail:a}))])));return L(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Xa(){let e=H.value?.tables??[],t=new Set(Le(fe.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(w,{children:(n.length?n:e).map(
o=>r(w,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(i=>r("li",{children:[
i.name,r("span",{children:[i.type,i.key>0&&", key"]})]}))})]}))})}function Za(){if(Qe.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{Qe.value=[],qn("query.history",[])};return r(w,{children:[r("ul",{class:"history",children:Qe.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(ae?.setText(t),ae?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Jt=S([]);function On(){document.hidden||A.value||!x("leader-ops")||ee("/quorlite/queries").then(({queries:e})=>Jt.value=
e,()=>{})}function el(){if(!x("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Jt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>ne(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(On,On);return r("\
ul",{class:"reads",children:Jt.value.map(({id:t,sql:n,age:o,client:i})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[Y(o),", ",i??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var Rs={Tables:Xa,History:Za,Running:el};function tl(){let[
e,t]=_("Tables");L(()=>{On();let o=setInterval(On,3e3);return()=>clearInterval(o)},[]);let n=Rs[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(Rs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Jt.value.length>
0&&r("em",{children:Jt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function nl({parts:e}){let t=[
...new Set(e.flatMap(hr))];return r(w,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:zt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>zt.value={...zt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&St(In())}),
r("span",{class:"faint",children:es(zt.value[n]??"")})]}))})}function rl(){let e=ze.value,t=n=>{ze.value={...e,...n},qn("query.settings",ze.value)};return r(w,{
children:[e.level==="none"&&r(w,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Qo.
map(n=>r("option",{children:n}))})]})]})}function ol(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),St(e.shiftKey?Le(fe.value):
In()))}function Ps(){L(()=>{se()},[]);let e=Le(fe.value),t=wr(e,Qt.value),n=ot.value&&t!==void 0&&!ye(t),o=x("execute");return r("section",{class:"page query",onKeyDown:ol,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(Ya,{}),r(tl,{})]}),r("div",{class:"run",children:[me.value?r("butto\
n",{class:"main",onClick:()=>me.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||A.value!==null,onClick:()=>St(In()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:me.value!==null||ot.value||A.value!==null,onClick:()=>St(e),children:"Run all"}),
F.value&&r(w,{children:[r("span",{children:F.value===ut?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:me.
value!==null,onClick:()=>Tr("COMMIT"),children:"Commit"}),r("button",{disabled:me.value!==null,onClick:()=>Tr("ROLLBACK"),children:"Roll back"})]}),r(nl,{parts:t?
[t]:[]}),n&&!Sn("no_leader")&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),ot.value&&!n&&ze.value.level!=="none"&&r("bu\
tton",{onClick:()=>ze.value={...ze.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Fe.value.
user?`${Fe.value.user} has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Rn,{disabled:F.value!==null}),r(rl,{})]}),r(Es,{settings:ze.value})]})}var Lr="/quorlite/statements",Ls="Statement statistics",Rr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:_t(e),Pr=[{field:"calls",label:"Calls",format:C},{field:"\
total_time",label:"Total time",format:Rr},{field:"mean_time",label:"Mean",format:Rr},{field:"max_time",label:"Max",format:Rr},{field:"rows",label:"Rows",format:C},
{field:"errors",label:"Errors",format:C},{field:"full_scans",label:"Full scans",format:C}];function sl(e){V.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Lr},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await ee(`${Lr}?${mr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ve(n)} did not respond. The statistics of the other nodes were reset.`)}}}function il({statement:{sql:e,has_plan:t}}){let n=he(()=>({sql:e,values:Le(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?x("query")?r(Er,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>xt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>j(e),children:"Copy"})]})]})}function al({statements:e,sort:t,onSort:n}){
let[o,i]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Pr.map(({field:s,label:a})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:a})}))]})}),
r("tbody",{children:e.map(s=>r(w,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>i(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Pr.map(({field:a,label:l,format:c})=>r("td",{class:`num ${s[a]===0?"faint":a}`,"data-label":l,children:c(s[a])}))]}),s.id===
o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+Pr.length,children:r(il,{statement:s})})})]},s.id))})]})})}function ll(){let[e,t]=_("total_time"),[n,o]=_(
""),i=kn(`${Lr}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=i;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r(
"div",{children:[r("h1",{children:Ls}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query pla\
n."})]})}),r("div",{class:"toolbar",children:[U.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:a=>o(a.currentTarget.value),
children:[r("option",{value:"",children:"All nodes"}),U.value.map(({id:a})=>r("option",{value:a,children:a}))]})]}),r("span",{class:"grow"}),r("button",{class:"\
plain",onClick:i.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>sl(i.reload),children:"Reset\u2026"})]}),r(Tn,{activity:i}),!s&&!i.error&&r("\
p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(w,{children:[r(al,
{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,M(s.count,"statement"),
".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function Ns(){return x("leader-ops")?r(ll,{}):r(Cn,{title:Ls,
permission:"leader-ops"})}var Nr=1e3,cl=["zero","one","two","three","four"],ul=e=>e.voter||e.catching_up===!0;function Un(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,i])=>n+Number(o)*(t[i??""]??0),0)}var dl={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Ms(e){let t=[dl[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${te(e.done_bytes)} of ${te(
e.total_bytes)}`:e.done_bytes>0&&te(e.done_bytes),o=e.seconds_left&&`about ${Y(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function As(e){return pl(e)??ml(e)??Mr(e.problems)??gl(e)}function pl({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${st(e)}.\
 Showing the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}
function ml({isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Mr(e){
let t=[];for(let i of e){let s=t.find(([{name:a,remedy:l}])=>a===i.name&&l===i.remedy);s?s.push(i):t.push([i])}let[n,...o]=t.map(fl);return n&&{...n,otherProblems:o}}
function fl(e){let[{severity:t,summary:n,description:o,remedy:i}]=e,s=ve([...new Set(e.map(c=>c.node))].sort()),l=e.every(c=>c.description===o)?o:e.map(c=>`${c.
description} (${c.node})`).join("; ");return{level:t==="critical"?"critical":"warn",title:`${s}: ${n}.`,text:`Details: ${l}. Remedy: ${i}.`}}function hl(e){let t=Math.
floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster can tolerate ${cl[t]??t} voter ${t===1?"failure":"fail\
ures"}.`}function gl(e){let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let o=t.filter(ul),s=t.filter(l=>l.catching_up||(e.lagOf(
l)??0)>Nr).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${Y(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the \
only voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===
2?"both":`all ${o.length}`} voters are up.`,text:[hl(t),...s].join(" ")}}var Ds="application/json";function Yt(e,t){let{method:n,path:o,type:i,body:s}=e.request,a=async()=>{await ne(o,{method:n,headers:i?{"content-type":i}:{},body:s}),
X(t),await Uo()};V.value={...e,run:a}}function Os({id:e}){Yt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Ds,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function bl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=U.value.filter(a=>a.voter&&a.id!==e.id),n=t.filter(a=>a.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let i=n-o,s=`${t.length} voters will remain`;return i===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${i} of them can fail without losing the quorum.`}function qs(e){
let{id:t}=e;Yt({title:`Remove ${t} from the cluster?`,lines:[bl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Ds,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Bn(){Yt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function Hn(){Yt({title:`Compact the log on ${N.value}?`,lines:[`${N.value} truncates its log up to index ${C(Ot.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download the whole database.","This does not create a backup. Nodes also compact their logs \
automatically."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Compact log",kind:"main",permission:"snapshot"},`Compacted the log on ${N.value}.`)}function Is(){
Yt({title:`Resync ${N.value}?`,lines:[`${N.value} stops serving requests until it has downloaded the database from ${J.value}.`,"Use this if you know that this \
node's data is corrupt or has diverged."],request:{method:"POST",path:"/quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${N.value} is \
resyncing.`)}var vl=5.2,Ar=10,Xt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Ar))/vl).toFixed(4)})`,we=(e,t="")=>`${e.api_addr??""}/console/${t}`,_l=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function yl(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function wl({member:e,lag:t}){let n=yl(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Ar&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Xt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Xt(t??0)}})]})}function Sl({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(w,{children:"leader"}):e.id===N.value&&D.value?.store.raft?.state==="Candidate"?r(w,{children:"candi\
date"}):r(w,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function xl(e){let t=e.
reachable&&e.id!==N.value?[{name:"Open console",href:we(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&J.value&&x("leader-ops");return[...t,...n?[{name:"\
Make leader\u2026",run:()=>Os(e)}]:[],...e.id===N.value&&J.value&&x("snapshot")?[{name:"Compact log\u2026",run:Hn}]:[],...e.id===N.value&&!e.leader&&x("load")?[
{name:"Resync\u2026",red:!0,run:Is}]:[],...x("remove")&&J.value?[{name:"Remove\u2026",red:!0,run:()=>qs(e)}]:[]]}function kl({member:e,gridRow:t}){let n=qt(e),o=(n??
0)>Nr,i=n!==void 0&&e.reachable&&!e.quarantine&&!A.value,s=o?xn(e.id):void 0,a=e.reachable?e.quarantine?"warn":"":"critical",l=A.value?[]:xl(e);return r("div",{
class:`node ${a} ${(n??0)>Ar?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===N.value&&r("span",{class:"\
faint",children:" this node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(Sl,{member:e})}),r("span",{class:"address",role:"cell",children:e.
api_addr?r("a",{href:we(e),children:_l(e)}):r("span",{class:"faint",children:"\u2013"})}),r(wl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[
s!==void 0&&r("span",{class:"soft",children:[Y(s)," left"]}),(n??0)>=100?C(n??0):r("span",{class:"faint",children:i?"up to date":"unknown"})]}),r("span",{role:"\
cell",class:"time num",children:e.id!==N.value&&e.time!==void 0?_t(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),r("span",{role:"cell",class:"more-cell",children:l.length>0&&r(Ie,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:r(Ln,{})})})]})}
var Tl=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Us(){let e=D.value?.store.raft?.purged_index??0,t=Ot.value-e,n=e>0&&t>2e4;return r("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r(
"span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[r("s\
pan",{class:"title",children:"Entries behind"}),n&&r("span",{class:"old",style:{right:`calc(100% - ${Xt(t)} + 8px)`},children:"needs a snapshot"}),Tl.map(([o,i])=>r(
"span",{class:"tick","aria-hidden":"true",style:{left:Xt(o)},children:i}))]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"columnh\
eader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"s\
r-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${U.value.length+2}`},children:e>0&&r("i",{style:{width:Xt(t)}})}),
U.value.map((o,i)=>r(kl,{member:o,gridRow:i+2},o.id))]})}var Dr=S(null),Cl=40,Bs=6;function El(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function $l(e,t,n){
let o=be-e.length;return e.map((i,s)=>{if(Number.isNaN(i))return"";let a=s>0&&!Number.isNaN(e[s-1]);return`${a?"L":"M"}${t(o+s).toFixed(1)} ${n(i).toFixed(1)}${a?
"":"h.1"}`}).join("")}function Ne({title:e,unit:t,lines:n,format:o=C,minScale:i=1,fixedScale:s,placeholder:a}){let l=O(null),[c,p]=_({width:400,height:116});ce(
()=>{let E=()=>{let Ue=l.current?.querySelector("svg")?.getBoundingClientRect();Ue?.width&&p({width:Ue.width,height:Ue.height})},B=new ResizeObserver(E);return l.
current&&B.observe(l.current),E(),()=>B.disconnect()},[]);let{width:u,height:f}=c,[m,d]=[u-Cl,f-20],b=s??El(Math.max(i*.98,...n.flatMap(E=>E.points.filter(B=>!Number.
isNaN(B))))),h=E=>E/(be-1)*m,v=E=>d-E/b*(d-Bs),g=Dr.value,y=E=>E.points[g===null?E.points.length-1:g-(be-E.points.length)]??NaN,P=E=>!Number.isNaN(y(E))||n.every(
B=>Number.isNaN(y(B))),$=E=>E===n.length-1?"c1":"c2",q=E=>{let B=l.current?.getBoundingClientRect();B&&(Dr.value=Math.min(be-1,Math.max(0,Math.round((E.clientX-
B.left)/m*(be-1)))))},Te=g===null?"now":`${Math.round((be-1-g)*gt/60)} min ago`;return r("figure",{class:"chart",ref:l,onPointerMove:q,onPointerLeave:()=>Dr.value=
null,children:[r("figcaption",{children:[r("b",{children:e}),!a&&n.map((E,B)=>P(E)&&r("span",{class:`key ${$(B)} ${n.length===1?"only":""}`,children:[E.name," ",
r("em",{children:Number.isNaN(y(E))?"\u2013":o(y(E))})," ",t]}))]}),a?r("p",{class:"placeholder soft",children:a}):null,r("svg",{role:"img","aria-label":`${e}, \
last 15 minutes`,children:[[0,.5,1].map(E=>r("line",{x1:"0",x2:m,y1:Math.round(v(b*E)),y2:Math.round(v(b*E))})),!a&&[.5,1].map(E=>r("text",{x:u,y:Math.round(v(b*
E))+4,"text-anchor":"end",children:o(b*E)})),!a&&n.map((E,B)=>r("path",{class:$(B),d:$l(E.points,h,v)})),g!==null&&!a&&r("line",{class:"cursor",x1:h(g),x2:h(g),
y1:Bs,y2:d}),r("text",{class:"time",x:"0",y:f-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:f-4,"text-anchor":"end",children:Te})]})]})}function Fn(e=We.value){return As({localId:N.value,leader:J.value,members:U.value,offlineSince:A.value,isStatusDenied:Ee.value,problems:e,lagOf:qt,catchUpSeconds:xn})}
function qr(){let e=U.value.filter(t=>t.id!==N.value&&t.reachable&&t.api_addr);return e.length===0?null:r(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(w,{children:[n>0&&", ",r("a",{href:we(t,location.hash),children:t.id})]})),"."]})}function Ir({health:e}){return e.otherProblems?.map(({level:t,title:n,
text:o})=>r("p",{children:[r("b",{class:t,children:n})," ",o]}))}function Rl(){let e=Fn(),t=D.value?.store.open&&!A.value,n=`quorlited -node-id n2 -join ${D.value?.
store.addr} data2`,o=U.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${D.value?"":"delayed"}`,children:[r("div",{role:"status",children:[
r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(qr,{})]}),r(Ir,{health:e}),t&&D.value?.store.jobs?.map(i=>r("p",{children:Ms(i)})),o&&
r("p",{class:"command",children:[r("code",{children:n}),r("button",{onClick:()=>j(n),children:"Copy"})]})]}),t&&J.value&&x("snapshot")&&r("div",{class:"actions",
children:r("button",{class:"plain",onClick:Bn,children:"Check consistency\u2026"})})]})}var Or=e=>e<10?e.toFixed(1):C(e);function Hs(e){let[t,n]=e>=1e9?["GB",1e9]:
["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function Pl(){let e=nt.value,t=c=>e.map(c),n=(...c)=>Math.max(0,...e.flatMap(p=>c.map(
u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),i=Hs(n(c=>c.database,c=>c.log)),s=Hs(n(c=>c.memory)),a=U.value.find(c=>c.leader),
l=Ke.value?null:a?r(w,{children:["Measured on ",r("a",{href:we(a),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"charts",children:[r(
Ne,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(Ne,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),r(Ne,{title:"\
Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Or,minScale:5,placeholder:l}),r(Ne,{title:"Transactions",
unit:"/s",lines:[{name:"commits",points:t(c=>c.commits)},{name:"conflicts",points:t(c=>c.conflicts)}],format:Or,minScale:10}),r(Ne,{title:"Write lock utilizatio\
n",unit:"%",lines:[{points:t(c=>c.lockHeld)}],fixedScale:100,placeholder:l}),r(Ne,{title:"Waiting for the lock",unit:"writers",lines:[{points:t(c=>c.lockWaiters)}],
format:Or,placeholder:l}),r(Ne,{title:"Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||N.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),
r(Ne,{title:"Disk",unit:i.unit,lines:[{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:i.format,minScale:1e6}),r(Ne,{title:"Mem\
ory",unit:s.unit,lines:[{points:t(c=>c.memory)}],format:s.format,minScale:1e6})]})}function Ll(){let[e,t]=[pr.value,rt.value],n=Ke.value&&e&&t&&e!==t?Ao(e,t):[],
o=n.reduce((s,a)=>s+a.ms,0);if(o===0)return null;let i=s=>s<10?s.toFixed(2):C(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write ta\
kes ",i(o)," ms"]}),r("ol",{children:n.map((s,a)=>r("li",{class:`s${a} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${i(s.ms)} ms ${s.name}`,children:[
r("b",{children:i(s.ms)})," ",s.name]}))})]})}var Fs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.
sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.
snapshot_store],["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function Nl({tree:e}){let t=[],n=(o,i)=>{if(i!==null&&typeof i=="object"&&!Array.isArray(
i))for(let[s,a]of Object.entries(i))n(o?`${o}.${s}`:s,a);else t.push([o,typeof i=="string"?i:JSON.stringify(i)])};return n("",e),r("dl",{children:t.map(([o,i])=>r(
"div",{children:[r("dt",{children:o}),r("dd",{children:i||"\u2013"})]}))})}function Ml(){let[e,t]=_(""),n=D.value;if(!n)return null;let o=JSON.stringify(n,null,
2),i=Fs.find(([s])=>s===e);return r("section",{class:"more",children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",N.value]}),[...Fs.map(([
s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","aria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),i&&r(Nl,{tree:i[1](n)}),e==="Status a\
s JSON"&&r(w,{children:[r("button",{class:"plain",onClick:()=>j(o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Ws(e,{percent:t,seconds_left:n}){
return`${e} ${t}% done${n===null?"":`, about ${Y(n)} left`}`}function Al(){let{verification:e,hashing:t}=D.value?.store.divergence??{},n=t?` \xB7 ${Ws("hashing",
t)}`:"";return e?.running?` \xB7 ${Ws("consistency check",e.running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency\
 checked ${Y(e.age_seconds)} ago${n}`:n}function Ks(){let e=D.value,t=e?.store.raft;return r("section",{class:`page cluster ${A.value?"stale":""}`,children:[r(Rl,
{}),e?.store.open&&r(w,{children:[r(Us,{}),r("div",{class:"part",children:[r("h2",{children:N.value}),r("span",{class:"soft",children:["up ",Y(Un(e.node.uptime)),
" \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr," \xB7 term ",t?.term,Al()]})]}),r(Pl,{}),r(Ll,{}),r(Ml,{})]})]})}var pt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function Je(e,t,n){let o={};try{for await(let i of _n(await ne(
e,t))){if(o=JSON.parse(i),!o.progress)continue;let{stage:s,bytes:a,total_bytes:l,index:c}=o.progress,p=l?` of ${te(l)}`:"";n(`Progress: ${s}${a?`, ${te(a)}${p}`:
c?`, entry ${C(c)}`:""}\u2026`)}}catch(i){if(![Ce,TypeError,SyntaxError].some(s=>i instanceof s))throw i}if(o.result)return o.result;throw new pt(o.error??"The \
connection to the node was lost.",!o.error||o.code==="outcome_unknown")}var Wn="/quorlite/backups",Zt=e=>de(Date.parse(e));function Dl({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${Zt(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Ol({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let i=t.
length>0?`, except for ${M(t.length,"gap")}`:"";return`Restorable from ${Zt(n.from)} to ${Zt(o.until)}${i}.`}function ql({history:e}){let{id:t,state:n,is_own:o,
is_foreign:i,bytes:s,last_write:a}=e,l=[o&&"this cluster",i&&"files without a manifest",n==="retired"&&"retired",a&&`last write at ${Zt(a)}`,te(s)];return r(w,{
children:["History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function Il({listing:e,showsNames:t,isBusy:n,verify:o}){let i=e.histories.
length>1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r(
"tr",{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),i&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"S\
ize"}),r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:Zt(s.time),children:s.label})}),t&&r(
"td",{children:r("code",{children:s.name})}),i&&r("td",{children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("span",{class:"warnin\
g",children:", missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:te(s.bytes)}),r("td",{class:"num",children:r(
"button",{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function js({listing:e,setListing:t}){let[
n,o]=_(!1),[i,s]=_(""),[a,l]=_(null),c=O(null),p=h=>l({status:"running",text:h}),u=async()=>{try{t(await ee(Wn)),s("")}catch(h){s(h.message)}};L(()=>(x("backup")&&
u(),()=>c.current?.abort()),[]);let f=async()=>{p("Taking a backup\u2026");try{let{index:h}=await Je(Wn,{method:"POST"},p);x("backup")&&await u(),l({status:"suc\
ceeded",text:h===null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(h){l({status:"fa\
iled",text:h.message})}},m=()=>{V.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled \
backup, it can expire earlier backups."],request:{method:"POST",path:Wn},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{f()}}},d=async h=>{
let{signal:v}=c.current=new AbortController;p(`Verifying ${h?.label??"the newest state"}\u2026`);try{let g=await Je(`${Wn}/verify${h?`?${new URLSearchParams({name:h.
name})}`:""}`,{method:"POST",signal:v},p);l({status:g.is_valid?"succeeded":"failed",text:Dl(g)})}catch(g){l({status:"failed",text:g.message})}},b=a?.status==="r\
unning";return r("section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),x("backup")&&r(w,{children:[r(
"label",{children:[r("input",{type:"checkbox",checked:n,onChange:h=>o(h.currentTarget.checked)})," Show names"]}),r("button",{class:"plain",onClick:u,children:"\
Refresh"}),r("button",{class:"plain",disabled:b,onClick:()=>d(),children:"Verify latest"})]}),x("snapshot")&&r("button",{class:"plain",disabled:b,onClick:m,children:"\
Back up now\u2026"})]}),e&&e.backups.length>0&&r(Il,{listing:e,showsNames:n,isBusy:b,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?M(e.backups.
length,"backup"):"There is no backup"," at ",e.destination,"."]}),e?.histories.map(h=>r("p",{children:[e.histories.length>1&&r(ql,{history:h}),Ol(h)]},h.id)),e?.
default&&e.histories.length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.
length>0&&!Sn("backup_conflict")&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!x("snapshot")&&r("p",{class:"soft",children:"\
Taking a backup requires the snapshot permission."}),!x("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),
r("div",{role:"status",children:a&&a.status!=="failed"&&r("p",{class:b?"soft":"",children:a.text})}),[...new Set([i,a?.status==="failed"&&a.text])].filter(Boolean).
map(h=>r("p",{class:"error",role:"alert",children:h}))]})}function Vs(e,t){let n=i=>Math.abs(Date.parse(i)-t),o=null;for(let{from:i,until:s}of e){if(Date.parse(i)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let a of[
i,s])(o===null||n(a)<=n(o))&&(o=a)}return o}function Gs({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:m})=>m)??e.histories.find(({id:m})=>m===e.default?.history),i=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!i||!s)return null;let a=Date.parse(i.from),l=Date.parse(s.until),c=Math.max(1,l-a),p=m=>Math.min(1,Math.max(0,(m-a)/c))*100,u=e.backups.filter(
m=>m.history===o.id&&!m.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:m=>{let d=m.currentTarget.getBoundingClientRect(),
b=Math.round(a+(m.clientX-d.left)/d.width*c),h=Vs(o.ranges,b);h&&n(h)},children:[o.gaps.map(m=>{let d=Date.parse(m.from),b=Date.parse(m.until),h=`Not restorable\
 between ${de(d)} and ${de(b)}`;return r("span",{class:"gap",title:h,style:{left:`${p(d)}%`,right:`${100-p(b)}%`}})}),u.map(m=>r("i",{title:`Backup ${m.label}`,
style:{left:`${p(Date.parse(m.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:de(a)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:de(l)})]})]})}var Ul="The undo either took effect completely or not at all. You can safely repeat it.";function Bl({index:e,required_flag:t}){return e!==null?"The undo made t\
hese changes:":t?"Apart from the conflicts, the undo would make these changes:":"The undo would make these changes:"}function Hl({position:e,report:t}){return r(
w,{children:[r("p",{children:r("code",{children:t.sql})}),r("p",{class:"soft",children:Bl(t)}),t.tables.map(n=>r("p",{children:[r("b",{children:n.name}),"insert\
 ",M(n.rows_inserted,"row"),", update ",C(n.rows_updated),", delete ",C(n.rows_deleted)]})),t.conflicts.map(({table:n,kind:o,rows:i,examples:s})=>r("p",{class:"\
warn",children:["Conflict in ",n," (",o.replaceAll("_"," "),"): ",M(i,"row"),", e.g. ",s.join(", ")]})),t.warnings.map(n=>r("p",{class:"warn",children:["Warning\
: ",n]})),t.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),t.required_flag&&r("p",{children:["To resolve the conflicts, run ",r("code",{children:`quo\
rlite undo ${e} ${t.required_flag}`})]})]})}function zs({position:e}){let[t,n]=_({status:"running",progress:"Replaying the log\u2026"}),o=`/quorlite/undo?${new URLSearchParams(
{entry:e})}`,i=async(l,c)=>{let p=u=>c?.aborted||n(u);try{p({status:"done",report:await Je(o,{method:l,signal:c},u=>p({status:"running",progress:u}))})}catch(u){
let f=l==="POST"&&(!(u instanceof pt)||u.isOutcomeUnknown);p({status:"failed",error:`${u.message}
${f?Ul:"No changes were made."}`})}};L(()=>{let l=new AbortController;return i("GET",l.signal),()=>l.abort()},[o]);let s=()=>{V.value={title:`Undo entry ${e}?`,
lines:["This reverts the rows that the write changed, and keeps all later writes.","The undo is atomic, and is refused if a later write conflicts with it."],request:{
method:"POST",path:o},confirmLabel:"Undo",kind:"danger",permission:"load",run:()=>i("POST")}},a=t.status==="done"&&t.report.index===null&&!t.report.required_flag;
return r("section",{class:"restore-point","aria-label":"Undo",children:[r("h3",{children:["Undo entry ",e]}),r("div",{role:"status",children:[t.status==="runnin\
g"&&r("p",{class:"soft",children:t.progress}),t.status==="done"&&r(Hl,{position:e,report:t.report})]}),a&&!x("load")&&r("p",{class:"soft",children:"An undo requ\
ires the load permission."}),a&&x("load")&&r("p",{children:r("button",{class:"plain",onClick:s,children:"Undo this write\u2026"})}),t.status==="failed"&&r("p",{
class:"error",role:"alert",children:t.error})]})}var Fl="The restore either took effect completely or not at all. Check the data before you repeat it.",Qs=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),Js=e=>({at:e,description:`at ${de(Date.parse(e))}`,time:Date.parse(e)}),Ys=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,Wl=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function Xs(e,t,n,o){
try{return await Je(t,{method:e,signal:o},n)}catch(i){throw i instanceof pt?new Error(`${i.message}
${e==="POST"&&i.isOutcomeUnknown?Fl:"No changes were made."}`):i}}function Kl({plan:e,addTable:t}){return r(w,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${M(n.rows_inserted,"row")}`,`update ${C(n.rows_updated)}`,`delete ${C(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:i})=>r("p",{class:"warn",children:["The restore leaves ",M(i,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",M(n.rows_inserted,"row")," missing, ",C(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function jl({restorePoint:e}){let[t,n]=_(""),[o,i]=_({}),s=O(null),a=O(!1),l=Ys(e.at,t);ce(()=>(i({}),a.current&&p(),a.current=!1,()=>s.
current?.abort()),[l]);let c=h=>{a.current=!0,n(`${t}, ${h}`)},p=async()=>{let{signal:h}=s.current=new AbortController,v=g=>h.aborted||i(g);v({progress:"Reconst\
ructing the database\u2026"});try{v({plan:await Xs("GET",l,g=>v({progress:g}),h)})}catch(g){v({error:g.message})}},u=h=>{let v=h.tables.map(y=>y.name).join(", "),
g=Ys(h.restore_point.at,t);V.value={title:`Restore ${v}?`,lines:[`This restores the state ${e.description}. All later changes to ${v} are lost.`,"The restore is\
 atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:g},confirmLabel:"Restore",kind:"danger",permission:"\
load",run:async()=>{try{i({plan:await Xs("POST",g,y=>i({plan:h,progress:y})),isRestored:!0})}catch(y){throw i({plan:h}),y}X(`Restored ${v} to the state ${e.description}\
.`),await se()}}},{progress:f,error:m,plan:d,isRestored:b}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:[
"The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:ue(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"\
Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",
value:t,onInput:h=>n(h.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(h=>h.type==="table").map(h=>r("option",{value:h.
name}))}),r("button",{class:"plain",disabled:!t.trim()||!!f,onClick:p,children:"Preview"}),x("load")&&r("button",{class:"plain",disabled:!d||b||!!f,onClick:()=>d&&
u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[f&&r("p",{class:"soft",children:f}),!f&&!d&&!m&&r("p",{class:"soft",children:t.trim()?"Click\
 Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!x(
"load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",children:b?"The restore made these changes:":"Th\
e restore would make these changes:"}),d&&r(Kl,{plan:d,addTable:c})]}),m&&r("p",{class:"error",role:"alert",children:m})]})}function Zs({listing:e}){let[t,n]=_(
{status:"idle"}),[o,i]=_(""),[s,a]=_(""),[l,c]=_(null),p=l?.kind==="restore"?l.point:null,u=l?.kind==="undo"?l.position:null,f=g=>c({kind:"restore",point:g}),m=O(
null);L(()=>()=>m.current?.abort(),[]);let d=async()=>{m.current?.abort();let{signal:g}=m.current=new AbortController,y=$=>g.aborted||n($),P=new URLSearchParams(
{contains:o});s&&P.set("at",new Date(s).toISOString()),y({status:"running",progress:"Searching\u2026"});try{let $=await Je(`/quorlite/archive?${P}&progress`,{signal:g},
q=>y({status:"running",progress:q}));y({status:"done",result:$})}catch($){y({status:"failed",error:$.message})}},b=g=>{f(Js(g)),a(Wl(Date.parse(g)))},h=t.status===
"done"?t.result:null,v=h?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time recovery"}),e&&r(Gs,{listing:e,selectedMs:p?.
time,selectTime:b}),r("form",{onSubmit:g=>{g.preventDefault(),d()},children:[r("label",{children:["Statements containing ",r("input",{placeholder:"DELETE FROM c\
ustomers",value:o,onInput:g=>i(g.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"datetime-local",step:"1",value:s,onInput:g=>a(
g.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!s,onClick:()=>f(Js(new Date(s).toISOString())),
children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"error",role:"alert",children:t.error}),r("div",{role:"status",children:[t.status==="idle"&&r("p",
{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),t.status==="running"&&r("p",{class:"soft",children:t.
progress}),h&&v.length===0&&r("p",{class:"soft",children:"No matching statements in that hour."})]}),h?.gaps.map(({message:g})=>r("p",{class:"warn",children:["W\
arning: ",g]})),v.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[v.toReversed().map(g=>r("li",{children:[r("spa\
n",{class:"num",children:de(Date.parse(g.time))}),r("code",{children:[g.has_error&&r("b",{class:"failed",children:"Returned an error"})," ",g.text]}),r("button",
{"aria-pressed":u===g.position,onClick:()=>c(u===g.position?null:{kind:"undo",position:g.position}),children:"Undo\u2026"}),r("button",{"aria-pressed":p?.at===Qs(
g).at,onClick:()=>f(Qs(g)),children:"Before this\u2026"})]})),h?.has_more&&r("li",{class:"soft",children:"There are older entries. Narrow the search or choose a\
n earlier time."})]}),u&&r(zs,{position:u},u),p&&r(jl,{restorePoint:p})]})}async function ei(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,o=new TextDecoder().
decode(n?await Vl(e):t);if(o.startsWith("PGDMP")||o.startsWith("toc.dat\0")||n&&o.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(o==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function Vl(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Ur=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function ti(e,t,n,o,i){return new Promise((s,a)=>{let l=new XMLHttpRequest;
l.open("POST",ue(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader("x-quorlite-console","1");for(let[
c,p]of Object.entries(lr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.upload.onload=()=>o({sent:e.size,total:e.
size,isSent:!0}),l.onerror=()=>a(new Error("The connection to the node was lost. Check whether the data was restored before you retry.")),l.onabort=()=>a(new Error(
"Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>299)return a(new Error(c||`The node retur\
ned HTTP ${l.status}.`));let p=Gl(c);return p?a(new Error(p)):s()},i.addEventListener("abort",()=>l.abort()),l.send(e)})}function Gl(e){if(!e)return;let{error:t,
results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var Br=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function zl(e){if(!e&&vt.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=D.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${st(Date.parse(t))}.`:""}`};let n=Fo(e.upload_destination??""),
o=e.upload_interval??"",i=`The leader uploads a backup to ${n} every ${Y(Un(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is \
behind${s.recoverable_until?`: it ends at ${st(Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${i}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.
now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${Y(u)} ago. The\
 leader archives every write to ${n}.`}}let a=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${a>0?`; the l\
ast successful backup was at ${st(a)}`:""}.`,text:`${e.last_error}. ${i}`};if(!(a>0))return{level:"warn",title:"No backup has been reported yet.",text:i};let l=(Date.
now()-a)/1e3,c=(D.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${M(c,"log entry has","log entries have")} been written since the last bac\
kup.`:"Nothing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${Y(l)} ago.`,text:`${i} ${p}`}}function kt({group:e,label:t,
description:n,onChange:o,...i}){return r("label",{class:"choice",children:[r("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...i,onChange:s=>o(s.currentTarget.
checked)}),r("b",{children:t}),r("span",{children:n})]})}function Ql({tables:e,setTables:t}){return r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(H.value?.tables??[]).filter(n=>n.type==="table").map(({name:n})=>r("label",{children:[r("input",{type:"checkbox",checked:e.includes(n),onChange:o=>t(
o.currentTarget.checked?[...e,n]:e.filter(i=>i!==n))})," ",n]}))]})}function Jl(){let[e,t]=_("sqlite3"),[n,o]=_({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[i,s]=_(
[]),a=d=>({checked:n[d],onChange:b=>o({...n,[d]:b})}),l=(rt.value?.get("quorlite_database_bytes")??0)+(rt.value?.get("quorlite_wal_bytes")??0),c=[n.vacuum?"vacu\
um":n.deleteMode&&"fmt=delete"],p=["fmt=sql",i.length>0&&`tables=${i.map(encodeURIComponent).join()}`],u=[...e==="sql"?p:c,n.gzip&&"compress",n.local&&"noleader"].
filter(Boolean),f=`backup.${e}${n.gzip?".gz":""}`,m=`/db/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),r(kt,
{group:"format",label:"SQLite file",description:l?`${te(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sqlite3")}),r(kt,{group:"format",label:"SQL text",
description:i.length>0?`only ${M(i.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),r("details",{children:[r("summary",{children:"More o\
ptions"}),e==="sql"?r(Ql,{tables:i,setTables:s}):r(w,{children:[r(kt,{label:"Vacuum",description:"smaller; needs disk space for a second copy on the node",...a(
"vacuum")}),r(kt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...a("deleteMode"),checked:n.deleteMode||n.vacuum,disabled:n.
vacuum})]}),r(kt,{label:"gzip",description:"decompress the file before you restore it",...a("gzip")}),r(kt,{label:"From this node",description:"bypasses the lea\
der; may be missing the latest writes",...a("local")})]}),r("p",{children:r("a",{class:"button",href:ue(m),download:f,children:"Download"})})]})}function Yl({upload:e,
cancel:t}){let{file:n,kind:o,startedAt:i,progress:s}=e,a=(Date.now()-i)/1e3,l=s.sent>0?a*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",
children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload pr\
ogress"}),r("p",{class:"num soft",children:[s.isSent?`Uploaded ${te(s.total)}. Validating\u2026`:`${te(s.sent)} of ${te(s.total)}, about ${Y(l)} left`,!s.isSent&&
r("button",{onClick:t,children:"Cancel"})]})]})}function Xl(){let[e,t]=_(null),[n,o]=_(""),[i,s]=_(!1),a=O(null),l=O(null),c=U.value.length,p=async(m,d)=>{let b=Date.
now();l.current=new AbortController;let h=v=>t({file:m,kind:d,startedAt:b,progress:v});h({sent:0,total:m.size,isSent:!1});try{await ti(m,d,Ur(d,c),h,l.current.signal),
X(d==="SQL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(v){o(v.message)}t(null)},u=async m=>{if(o(""),!!m)try{
let d=await ei(m),b=c===1?"this node":c?`all ${c} nodes`:"all nodes";V.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[
d==="SQL text"?`The script runs atomically on ${b}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${b}.`,...d==="SQLi\
te file"?["If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(w,{children:[r("a",{href:ue(
"/db/backup"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Ur(d,c),body:`@${m.name}`},
confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[
r("h2",{children:"Restore from a file"}),e?r(Yl,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${i?"over":""}`,onDragOver:m=>(m.preventDefault(),
s(!0)),onDragLeave:()=>s(!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>a.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:a,type:"file",hidden:!0,
"aria-label":"File to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",c===1?"this node":c?`all ${C(c)} nodes`:"all\
 nodes","."]})]})}function ni(){let[e,t]=_(null);L(()=>{se()},[]);let n=Mr(We.value.filter(Br))??zl(D.value?.auto_backups),o=D.value!==null&&!D.value.auto_backups,
i=U.value.find(a=>a.voter&&a.reachable),s=`quorlite backup download backup.sqlite3 --host ${ue("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[
r("div",{class:`headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:D.value?n.title:"Backup"}),r("p",{children:D.value&&n.text}),r(Ir,
{health:n}),o&&vt.value&&i&&r("p",{children:r("a",{href:we(i,"#backup"),children:["Open this page on ",i.id]})}),o&&!vt.value&&r("p",{class:"command",children:[
r("code",{children:s}),r("button",{onClick:()=>j(s),children:"Copy"})]})]})}),!A.value&&D.value?.auto_backups&&r(js,{listing:e,setListing:t}),!A.value&&D.value?.
auto_backups&&x("backup")&&r(Zs,{listing:e}),!A.value&&r("div",{class:"pair",children:[x("backup")?r(Jl,{}):r("p",{class:"soft",children:"Downloading backups re\
quires the backup permission."}),x("load")?r(Xl,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var en=200,Se=S({}),Zl=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function Tt(e){if(e.type!=="table")return[];let t=fr(
e),n=t.map(s=>e.columns.find(a=>a.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(Z):[Zl(e)]}function tn(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Ve(e):e instanceof pe&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function ri(e,t,n,o){let i=Tt(
e),s=e.columns.map(g=>Z(g.name)),a=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=g=>g.length===1?g[0]:`(${g.join(", ")})`;n&&i.length&&c.push(`${p(i)} ${a?">":"<"} ${p(n.key.map(g=>tn(g,l)))}`);let u=i.length?` ORDER BY ${i.map(g=>`${g}\
 ${a?"ASC":"DESC"}`).join(", ")}`:"",f=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...i,...s].join(", ")} FROM ${Z(e.name)}${f}${u} LIMIT ${en+1}`,[d]=await ct(
[{sql:m,values:l}],`&level=${o}`),b=(d?.rows??[]).map(g=>({key:g.slice(0,i.length),cells:g.slice(i.length)})),h=b.length>en,v=b.slice(0,en);return a&&v.reverse(),
{rows:v,hasNewer:a?h:n!==null,hasOlder:i.length>0&&(a||h)}}async function Ct(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",i=`&level=none${n&&`&db_timeout=${n}`}`,a=(await ct([{sql:`SELECT count(*) FROM ${Z(e.name)}${o}`}],i).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Pe(a)?
Number(a):null}var xe=S(new Map),Hr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${_e(n)}`)]),Et=(e,t)=>xe.value.get(Hr(e,t)),jn=e=>[...xe.value.values()].filter(
t=>t.table.name===e.name);function oi(e){let t=new Map(xe.value),n=Hr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),xe.value=t}function Fr(e,t,n,o){
let i=Et(e,t),s=new Map(i?.changes);Ve(o)===Ve(t.cells[n]??null)?s.delete(n):s.set(n,o),oi({table:e,row:t,changes:s,isDeleted:!1})}function si(e,t){oi({table:e,
row:t,changes:new Map,isDeleted:!Et(e,t)?.isDeleted})}function Wr(e){let t=new Map(xe.value);for(let n of e)t.delete(Hr(n.table,n.row));xe.value=t}function Kr(e,t,n){
let o=Et(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function ii({table:e,row:t,changes:n,isDeleted:o},i=tn){let s=[],a=h=>Z(e.columns[h]?.name??
""),l=[...n].map(([h,v])=>`${a(h)} = ${i(v,s)}`),c=Tt(e),p=c.map((h,v)=>`${h} = ${i(t.key[v]??null,s)}`),m=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,v)=>v):[...n.keys()]).filter(h=>!c.includes(a(h))).map(h=>`${a(h)} IS ${i(t.cells[h]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${Z(e.name)} WHERE ${d}`:`UPDATE ${Z(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var jr=e=>ii(e,Ve).sql,Kn={text:"",key:""};async function ai(e){
let t=e.map(a=>ii(a)),n=e.map(jr).join(";");Kn.text!==n&&(Kn={text:n,key:je()});let o=await qe("/db/execute",t,()=>!0,{headers:{"idempotency-key":Kn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let i=o.error??
o.results.find(a=>a.error)?.error;if(Kn={text:"",key:""},i)throw new Error(`${i}
No changes were saved.`);let s=e.filter((a,l)=>!o.results[l]?.rows_affected);return Wr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{xe.value.size>0&&e.preventDefault()});var Gn=new Set([""]);function ke(e,t=""){return Gn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var li=2,Vn=104,ec=[8,175];function ci({
slot:e,isAbove:t,related:n,isCentered:o}){let i=o?92:ec[e]??0,s=i+Vn/2+.5,a=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,f=m=>m.length>14?
`${m.slice(0,13)}\u2026`:m;return r("a",{href:ke(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${a}V${p}`}),r("circle",{cx:t?s:a,cy:t?30.5:100.5,r:"3"}),r("re\
ct",{x:i+.5,y:t?.5:141.5,width:Vn,height:"26",rx:"3"}),r("text",{x:i+Vn/2,y:t?18:159,"text-anchor":"middle",children:f(n.table)}),r("text",{class:"on",x:u?s-4:s+
4,y:t?46:134,"text-anchor":u?"end":"start",children:f(n.on)})]})}function tc({table:e}){let t=e.foreignKeys.map(a=>({table:a.table,on:a.from.join(", ")})),n=a=>a.
table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.tables??[]).flatMap(a=>a===e?[]:a.foreignKeys.filter(n).map(l=>({table:a.name,on:l.from.join(", ")})));if(t.
length+o.length===0)return r("p",{class:"soft first",children:"None."});if(t.length>li||o.length>li)return r("ul",{class:"columns two",children:[t.map(a=>r("li",
{children:[r("b",{children:a.on}),r("span",{children:["\u2192 ",r("a",{href:ke(a.table),children:a.table})]})]})),o.map(a=>r("li",{children:[r("b",{children:r("\
a",{href:ke(a.table),children:a.table})}),r("span",{children:[a.on," \u2192 this table"]})]}))]});let[i,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r(
"svg",{class:"relations",viewBox:`0 ${i} 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((a,l)=>r(ci,{slot:l,isAbove:!0,related:a,
isCentered:t.length===1})),o.map((a,l)=>r(ci,{slot:l,isAbove:!1,related:a,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Vn,
height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function ui({table:e}){
let[t,n]=_(!1),o=s=>{let a=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===
1&&u.columns[0]===s&&!a?.key);return[...[a?.key&&"primary key",a?.notNull&&!a.key&&"not null",c&&"unique",a?.generated&&"generated",a?.default&&`default ${a.default}`].
filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},i=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Struct\
ure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(tc,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.
map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),i.length>0&&r("h\
2",{children:"Indexes"}),r("ul",{class:"columns two",children:i.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(
", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{title:s.name,children:s.name}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(w,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>j(e.sql),children:"Copy"})]})]})}function di(e,t){let n=new Set,o=new Set,i=new Set([e.name]);for(let a of i)for(let l of t)for(let c of l.foreignKeys)c.table.toLowerCase()===a.toLowerCase()&&(c.
onDelete==="CASCADE"?(n.add(l.name),i.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&o.add(l.name));let s=[];return n.size>0&&s.push(`delet\
es all related rows in ${ve([...n])}`),o.size>0&&s.push(`resets the references in ${ve([...o])}`),s.length>0?`The delete cascades: it also ${s.join(", and ")}.`:
""}var nc=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function pi({table:e,close:t}){let[n,o]=_({}),[i,s]=_(""),a=O(je()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],f=p.map(d=>{let b=n[d.name]??"";return tn(/char|clob|text/.test(d.type)?b:yt(b),u)}),
m=p.length?`(${p.map(d=>Z(d.name)).join(", ")}) VALUES (${f.join(", ")})`:"DEFAULT VALUES";try{let d=await qe("/db/execute",[{sql:`INSERT INTO ${Z(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":a.current}});d.code!=="outcome_unknown"&&(a.current=je());let b=d.error??d.results[0]?.error;if(b)throw new Error(
b);X(`1 row inserted at log index ${C(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r($e,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:nc(
p),autocomplete:"off",spellcheck:!1,onInput:f=>{o({...n,[p.name]:f.currentTarget.value}),a.current=je()}})]}))}),i&&r("p",{class:"error",role:"alert",children:i}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var rc={rows:[],hasNewer:!1,hasOlder:!1},oc=64*1024,sc=(e,t,n,o)=>{let i=e.columns[t]?.type??"";return(/char|clob|text/.test(i)||i===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:yt(n)};function mi(e,t,n){let o=`DROP ${e.toUpperCase()} ${Z(t)}`,i=it([lt(),{sql:o}]);V.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The ta\
ble and ${n?`its ${M(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Pn():[],"You can get it back only by resto\
ring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:i},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await qe("/db/execute",[{sql:o}],()=>!0),a=s.error??s.results[0]?.error;if(a)throw new Error(a);X(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await se()}}}function ic({grid:e,editing:t,onDone:n}){let o=O(null),i=e.cellBox(t.row,t.column);if(ce(()=>o.current?.select(),[]),
!i)return null;let s=a=>{a.stopPropagation(),a.key==="Escape"&&n(null),a.key==="Enter"&&!a.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${i.left}px`,top:`${i.top}px`,width:`${Math.max(120,i.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:a=>n(a.currentTarget.value===t.text?null:a.currentTarget.value)})}function ac({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),i=jn(e),s=pn(async()=>{
o({busy:!0,error:""});try{let f=await ai(jn(e));o({busy:!1,error:""}),f.savedCount&&X(`${M(f.savedCount,"row")} changed at log index ${C(f.index)}.`),t(f.conflicts)}catch(f){
o({busy:!1,error:f.message})}},[e,t]);if(L(()=>{let f=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&jn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",f),()=>removeEventListener("keydown",f)},[s]),i.length===0)return null;let a=i.reduce((f,m)=>f+m.changes.size,0),l=i.filter(f=>f.isDeleted).length,c=[
a>0&&`${M(a,"cell")} changed`,l>0&&`${M(l,"row")} deleted`].filter(Boolean).join(", "),p=l>0&&at.value?di(e,H.value?.tables??[]):"",u=ot.value||A.value!==null;return r(
"section",{class:"pending","aria-label":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",
{onClick:()=>Wr(i),children:"Discard"}),r("button",{class:"write",disabled:n.busy||u,onClick:s,children:[n.busy?"Saving\u2026":`Save ${M(i.length,"row")}`," ",r(
"kbd",{children:"Ctrl \u21B5"})]})]}),p&&r("p",{class:"warning",role:"status",children:p}),r("pre",{tabIndex:0,children:ns(i.map(f=>`${jr(f)};`).join(`
`)).map((f,m)=>m%2===0?f:f.startsWith("'")?r("i",{children:f}):r("b",{children:f}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:u?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function lc({table:e,onInserted:t,filter:n}){let[o,i]=_(!1),s=Se.value[e.name],a=x("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{j(e.sql)}},...a?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>mi("index",u.name,null)})):
[],...a?[{name:`Drop ${l}\u2026`,red:!0,run:()=>mi(l,e.name,s)}]:[]],p=()=>xt(`SELECT ${e.columns.map(u=>Z(u.name)).join(", ")}
FROM ${Z(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=ke(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?M(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),a&&e.type==="table"&&r(Rn,{}),a&&e.type==="table"&&r("button",{class:"plain",onClick:()=>i(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Ie,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Ln,{})}),o&&
r(pi,{table:e,close:u=>{i(!1),u&&t()}})]})}function fi({table:e,filter:t}){let[n,o]=_(null),[i,s]=_(null),[a,l]=_(1),[c,p]=_(""),[u,f]=_(null),[m,d]=_(null),[b,
h]=_(0),v=O(null),g=x("execute")&&Tt(e).length>0,y=pn(async k=>{let T=ot.value?"none":"weak";try{o(await ri(e,t,k,T)),p("")}catch(W){p(W.message)}},[e,t]);L(()=>{
y(i)},[i,y]),L(()=>{t&&Ct(e,t,"1s").then(d)},[e,t]);let P=pn((k=[])=>{let T=k.map(W=>W.row.key.map(_e).join(", "));T.length&&X(`Row ${T.join("; ")} was changed \
by another client and was not overwritten.`),y(i),Ct(e,"","200ms").then(W=>Se.value={...Se.value,[e.name]:W})},[y,i,e]),$=k=>{let T=k==="older"?n?.rows.at(-1):n?.
rows[0];T&&(l(Math.max(1,k==="older"?a+(n?.rows.length??0):a-en)),s({key:T.key,direction:k}))},{rows:q}=n??rc,Te=t?m:Se.value[e.name],E=Tt(e),B={columns:e.columns.
map(k=>k.name),numbered:!1,label:`Rows of ${e.name}`,value:(k,T)=>{let W=q[k];return W?Kr(e,W,T):null},mark:(k,T)=>{let W=q[k]&&Et(e,q[k]);return W?T<0?`changed\
 ${W.isDeleted?"removed":""}`:W.changes.has(T)?"edited":"":""},link:(k,T)=>{let W=e.columns[T]?.name??"",nn=e.foreignKeys.find(Qr=>Qr.from.length===1&&Qr.from[0]===
W);return nn&&ke(nn.table,`${nn.to[0]??"rowid"} = ${Ve(q[k]?.cells[T]??null)}`)},selected:h,open:(k,T)=>{let W=q[k]?.cells[T];!(!g||e.columns[T]?.generated||W instanceof
Uint8Array&&W.length>oc)&&q[k]&&f({row:k,column:T,text:_e(Kr(e,q[k],T))})},clear:(k,T)=>g&&q[k]&&Fr(e,q[k],T,null)},Ue=k=>{let T=u&&q[u.row];T&&k!==null&&Fr(e,T,
u.column,sc(e,u.column,k,T.cells[u.column]??null)),f(null),v.current?.element.focus()},re=q[b],Me=a+q.length-1;return r("div",{class:"table",children:[r(lc,{table:e,
filter:t,onInserted:P}),r("form",{class:"where",onSubmit:k=>(k.preventDefault(),location.hash=ke(e.name,new FormData(k.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&!A.value&&r("p",{class:"error",role:"alert",children:c}),n&&q.length===0&&!c?r("p",{class:"result\
-body empty",children:t?"No matching rows.":"No rows yet."}):n?r(Mn,{source:n,rows:q.length,version:xe.value,options:B,grid:k=>v.current=k}):r("p",{class:"resul\
t-body empty soft delayed",children:c?"":"Loading\u2026"}),u&&v.current&&r(ic,{grid:v.current,editing:u,onDone:Ue}),r("div",{class:"foot",children:[r("span",{role:"\
status",children:q.length>0&&`${C(a)}\u2013${C(Me)}${typeof Te=="number"?` of ${C(Te)}`:""}${E.length?`, sorted by ${E.join(", ")} descending`:""}`}),r("span",{
class:"grow"}),g&&re&&r("button",{onClick:()=>si(e,re),children:[Et(e,re)?.isDeleted?"Keep":"Delete"," row ",re.key.map(_e).join(", ").slice(0,40)]}),r("button",
{disabled:!n?.hasNewer,onClick:()=>$("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>$("older"),children:"Older \u203A"})]}),r(
ac,{table:e,onSaved:P})]})}var cc="200ms";async function uc({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||A.value)return;t.type==="table"&&(Se.value={...Se.value,[t.
name]:await Ct(t,"",cc)})}}function dc({table:e}){let t=Se.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:C(t)});let n=async()=>{
Se.value={...Se.value,[e.name]:await Ct(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function pc({tables:e,
selected:t}){let[n,o]=_(""),i=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...xe.value.values()].map(c=>c.table.name)),a=c=>r("li",{children:[
r("a",{href:ke(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(dc,{table:c})]}),l=i.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&i[0]&&(location.hash=ke(i[0].name))}),r("ul",{children:i.filter(c=>c.type!=="vie\
w").map(a)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(a)})]})}function mc({table:e,filter:t}){let[n,o]=_(Gn.has(t));if(n)return r(fi,{table:e,
filter:t});let i=()=>location.replace(ke(e.name));return r("div",{class:"table",children:r($e,{label:"Run the filter from this link?",onClose:i,children:[r("h2",
{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"plain",onClick:i,
autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{Gn.add(t),o(!0)},children:"Run filter"})]})]})})}var fc=`CREATE TABLE pet (\
=======
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++vi}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(bi,t*je)}px`,this.#o&&this.#o.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(hi,this.#e),s=Array.from({length:a},(g,h)=>h);this.#c=t.map((g,h)=>{let b=s.map(v=>n(v,h)).filter(v=>v!==null);return this.options.numeric?.[h]??(b.length>
0&&b.every(st))});let i=t.map(g=>Math.min(br,_i(this.options.sortable?`${g} \u2193`:g)));this.#l=i.map((g,h)=>{let b=Math.max(...s.map(v=>Ae(n(v,h)).length),4);
return Math.round(Math.min(br,Math.max(56,g,b*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((g,h)=>g+h,l)-c,u=Math.min(c,Math.max(gi,i.at(-1)??
0)),f=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(g=>`${g}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${f}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+f}px`),this.#m()}#m(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*je}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=E(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let f=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${f===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let g=f===null?void 0:s?.(l,u);if(g){
let h=document.createElement("a");h.href=g,h.tabIndex=-1,h.textContent=Ae(f),m.append(h)}else m.textContent=Ae(f);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/je)-rs),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/je)+2*rs);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*je,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+je>this.element.scrollTop+s-a&&(this.element.scrollTop=o+je-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#m(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:st(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/je)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
W(ve(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Mn(e){let t=O(null),n=O(null);return ue(()=>{let o=new Nn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ue(()=>n.current?.setRowCount(e.rows),[e.rows]),ue(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var os=1e4,ss=e=>`"${e.replaceAll('"','""')}"`,as=e=>/^ |[",\r\n]/.test(e)?ss(e):e,yi=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/;
function wi(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ut(e)}`:typeof e!="string"?String(e):yi.test(e)?ss(e):as(e)}function xi(e){return e instanceof
Uint8Array?`{"$blob":"${Ut(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var is={csv:e=>`${e.map(as).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ls(e,t,n,o){return e==="csv"?`${n.map(a=>wi(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Ae(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${xi(a)}`).join()}}`}var cs=e=>e==="json"?`
]
`:"";function us(e,t,n){return is[e](t)+n.map((o,a)=>ls(e,t,o,a===0)).join("")+cs(e)}var Si={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function vr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=os)o.push(i.slice(l,l+os).map(c=>ls(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){Y("F\
etching all rows\u2026");let i=await Ne(`/db/query?${Dt}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return Y(
`Download failed: ${l}`)}else s(t.rows);Yo([is[e](n),...o,cs(e)],`result.${e}`,Si[e]),Y(`${A(a,"row")} saved.`)}var ki=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*ps(e){for(let t of e.matchAll(ki)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var Ti=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),Ci=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),_e=e=>Ti.has(e.verb);function Ce(e){let t=[],n=[];for(let o of ps(e))o.kind!=="end"||Ei(n)?n.push(o):(n.length&&t.push(ds(
e,n)),n=[]);return n.length&&t.push(ds(e,n)),t}function Ei(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function ds(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:$i(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function $i(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&Ci.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function ms(e){if(e.verb!=="DROP")return;let t=[...ps(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function _r(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var Ri=1e5,Pi=64*1024*1024,fs=1e3,Li=5,Kt=y([]),fe=y(null),ie=y(null),U=y(null),at="failed",bt="new";addEventListener("pagehide",()=>{U.value&&Z("/db/transactio\
n/rollback",{method:"POST",headers:{"x-quorlite-transaction":U.value},keepalive:!0}).catch(()=>{}),U.value=null});function jt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${Dt}&timings`}var Ht=[],Wt=()=>{Kt.value=Ht.map(e=>({...e}))};
function hs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function yr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?Ri-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,f)=>u+f.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Wt()})),!n||l.length<=p&&o<Pi}}var gs=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),An=({verb:e,words:t})=>gs(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function wr(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=gs(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Wt()}function Ft(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Wt()}async function bs(e,t,n){let o=`/db/query${jt(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(An(e.part)?Me:Ne)(o,[e.statement],yr([e],s,!0),{signal:n});return ie.value=null,wr([e],i,s)}catch(i){
if(!(i instanceof G&&i.status===503&&a<Li)||n.aborted)return a>1&&(ie.value=null),Ft([e],i,n);ie.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},
await new Promise(c=>setTimeout(c,fs))}}}async function vs(e,t,n,o){let a=performance.now(),s=()=>{ws(async i=>vs(e,t,n,i))};try{let i=e.map(m=>m.statement),c=`${e.
some(m=>_e(m.part)||/\breturning\b/i.test(m.part.sql))?"/db/request":"/db/execute"}${jt(t)}`,u=await(e.some(m=>An(m.part))?Me:Ne)(c,i,yr(e,a,!1),{signal:o,headers:{
"idempotency-key":n}});wr(e,u,a);let f=e.some(m=>m.error);u.code==="outcome_unknown"?ie.value={text:"The outcome of this write is unknown. It is safe to retry: \
the write will not be applied twice.",retry:s}:f&&e.length>1&&(ie.value={text:"All statements were rolled back."}),!f&&e.some(m=>Jo(m.part.verb))&&ae()}catch(i){
Ft(e,i,o),i instanceof G&&i.status===503?ie.value={text:"Nothing was written.",retry:s}:(i instanceof ke||o.aborted)&&(ie.value={text:"The outcome of this write\
 is unknown. It is safe to retry: the write will not be applied twice.",retry:s})}}var Ni=["COMMIT","END","ROLLBACK"],xr=e=>Ni.includes(e.verb)&&!e.words.has("t\
o");function Mi(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>xr(n.part))}
async function Ai(e){let t=await Ne("/db/request",[rt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}async function _s(e,t,n,o,a){let s=U.value?U.value===at&&e.verb==="BEGIN":["BEGIN","SAV\
EPOINT"].includes(e.verb);if(U.value===at){if(bt="new",!s&&!xr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
if(!s){if(U.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has alre\
ady failed")}}s&&(U.value=at),bt==="new"&&(bt=await Ai(a));let i={"x-quorlite-session":bt};!s&&U.value&&(i["x-quorlite-transaction"]=U.value);let l=await Ne(`/d\
b/request${n}`,[t],o,{signal:a,headers:i});return l.session&&l.code!=="outcome_unknown"&&(bt=l.session,U.value=l.transaction??(s?at:null)),l}async function Oi(e,t,n){
U.value||(bt="new");for(let[o,a]of e.entries()){let s=performance.now();try{wr([a],await _s(a.part,a.statement,jt(t),yr([a],s,!1),n),s)}catch(i){let l=i instanceof
G&&i.status===409||n.aborted,c=xr(a.part);l&&U.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(U.value=c?null:at),Ft([a],i instanceof G&&i.status===409?new Error(
JSON.parse(i.message).error):i,n)}if(a.error)return Ft(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function Sr(e){try{let{error:t}=await _s(
{verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(t);ie.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){
let n=t instanceof G&&t.status===409;n&&(U.value=null),ie.value={text:n?JSON.parse(t.message).error:t.message}}}var it=y(null);function On(){it.value?.abort(),it.
value=null}async function ys(e){let t=new AbortController,{signal:n}=t;for(it.value=t;!n.aborted&&Ht[0];){let{part:o,statement:a}=Ht[0];try{let s=await Z(`/db/s\
ubscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},body:nt([a]),signal:n});for await(let i of _n(s)){let{error:l}=JSON.parse(
i);if(l)throw new G(200,l);let c=hs(o,a,e.level);if(await bs(c,e,n),n.aborted)return;Ht=[c],Wt()}}catch(s){if(n.aborted)return;if(s instanceof G&&s.status!==503)
return ie.value={text:`Could not watch this query: ${s.message}`},On()}await new Promise(s=>setTimeout(s,fs))}}async function ws(e){On(),fe.value?.abort();let t=new AbortController;
fe.value=t,ie.value=null;try{await e(t.signal)}finally{fe.value===t&&(fe.value=null)}}function xs(e,t){let n=e.map(({part:o,statement:a})=>hs(o,a,t.level));return Ht=
n,Wt(),ws(async o=>{if(U.value||Mi(n))return Oi(n,t,o);if(n.some(a=>!_e(a.part)))return vs(n,t,Fe(),o);for(let a of n)o.aborted?Ft([a],null,o):await bs(a,t,o)})}
function Ss(e,t,n){if(!_e(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the lea\
der":t||"this node";return`read on ${a}${a===n&&(o||Be.value)?", the leader,":""} at level ${e.level}`}var Di=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function qi(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${A(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${A(e.count,"row")}`}function ks({settings:e}){let[t,n]=_(0),[o,
a]=_("rows"),s=Kt.value,i=s[0]?.rows;M(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");M(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:qi(p)})]})),r("span",{class:"grow"}),_e(c.part)&&s.length===1&&!U.value&&
(c.state==="done"||it.value)&&r("button",{"aria-pressed":it.value!==null,title:"Refresh the result whenever it changes",onClick:()=>it.value?On():void ys(e),children:"\
Watch"}),_e(c.part)&&Di.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(Ii,{}),r(Ui,{result:c,view:_e(c.part)?o:"rows"}),r(Hi,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:fe.value?"Running\u2026":"Run a statement to see its results here."})}function Ii(){
let e=ie.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Ui({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(Cr,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${A(e.affected,"row")} changed${e.index?` at log \
index ${E(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(Bi,{result:e});let a={columns:e.
columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(ve(e.rows[s]?.[i]??null))};return r(w,{children:[r(Mn,{source:e.
rows,rows:e.count,options:a}),n!==null&&r(Te,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),r("form",{onSubmit:s=>(s.
preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>W(n),children:"Copy"}),r("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var kr=40;function Bi({result:e}){let{columns:t,rows:n}=e,o=t.map((f,m)=>n.length>0&&n.slice(0,100).every(d=>d[m]===null||st(d[m]??null))),[a,
s]=_(Math.max(0,o.lastIndexOf(!0))),[i,l]=_(Math.max(0,o.indexOf(!1)));if(!o.includes(!0))return r("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let c=n.slice(0,kr),p=Math.max(...c.map(f=>Math.abs(Number(f[a]??0))),Number.MIN_VALUE),u=(f,m,d,g)=>r("label",{class:"pick",children:[f," ",
r("select",{value:m,onChange:h=>d(Number(h.currentTarget.value)),children:t.map((h,b)=>g(b)&&r("option",{value:b,children:h}))})]});return r("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[r("p",{children:[u("Values",a,s,f=>o[f]===!0)," ",u("Labels",i,l,()=>!0),n.length>kr&&r("spa\
n",{class:"soft",children:[" Showing the first ",kr," rows."]})]}),c.map(f=>r("div",{children:[r("span",{children:Ae(f[i]??null)}),r("i",{style:{width:`${Math.abs(
Number(f[a]??0))/p*62}%`}}),r("b",{children:Ae(f[a]??null)})]}))]})}function Tr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Cr({
statement:e}){let[t,n]=_(null);M(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};ot([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??
[]).map(([c,p,,u])=>{let f=(i.get(p)??-1)+1;return i.set(c,f),{depth:f,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=$e(()=>Array.isArray(t)&&t.some(a=>Tr(
a)==="full table scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"resul\
t-body",children:r("p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"\
plan",children:t.map(a=>r("li",{class:Tr(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:Tr(
a)})]}))}),t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every ro\
w of the table. An index on the columns in the WHERE clause may avoid this."})]})}function Hi({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=_e(e.part)?
`/db/query${jt(t)}`:"/db/request",i={type:"application/json",body:nt(An(e.part)?[rt(),e.statement]:[e.statement])},l=c=>()=>W(us(c,n,o),`${A(o.length,"row")} co\
pied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${A(
e.count,"row")} in `,ht(e.seconds)]}),r("span",{children:a==="failed"?"":Ss(e,R.value,z.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Down\
load to get all rows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(w,{children:[r(Oe,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l(
"csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Oe,{label:"Download all rows",actions:()=>[{name:"\
Download CSV",run:()=>{vr("csv",e)}},{name:"Download JSON",run:()=>{vr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>W(yn(s,i),"Copied as \
a curl command."),children:"Copy as curl"})]})}var Fi=100;function Er(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var qn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),he=y(
Er("query.text","")),Gt=y(0),Vt=y({}),Ve=y(Er("query.history",[])),We=y({level:"weak",freshness:"",strict:!1,...Er("query.settings",{})}),le=null;function _t(e){
he.value=e,le?.setText(e),location.hash="query"}function In(){let e=le?.selection();if(e&&e.from!==e.to){let n=he.value.slice(0,e.from).split(`
`).length-1;return Ce(he.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=_r(Ce(he.value),Gt.value);return t?[t]:[]}function vt(e){if(le?.closeCompletion(),
e.length===0||P.value)return!0;let t=[...new Set(e.flatMap(o=>ms(o)??[]))];if(t.length===0)return Ts(e),!0;let n=t.length===1?"table":"tables";return X.value={title:`\
Drop ${n} ${He(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...Pn(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>Ts(e)},!0}function Ts(e){le?.markErrorLine(0);let t=he.value.trim();Ve.value=[t,
...Ve.value.filter(o=>o!==t)].slice(0,Fi),qn("query.history",Ve.value);let n=e.map(o=>({part:o,statement:es(o,Vt.value)}));xs(n,We.value).then(()=>le?.markErrorLine(
Kt.value.find(o=>o.state==="failed")?.part.line??0))}function Ki(){let e=he.value,t=e===""?0:Ve.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Ve.value[t];return n===void 0||e!==""&&Gt.value!==e.length?!1:(le?.setText(n),!0)}function ji(){let e=O(null),[t,n]=_("");M(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(le=s(e.current,{text:he.value,statements:Ce,onChange:(i,l)=>{he.value=i,Gt.value=l,qn("query.text",i)},keys:{"Mod-Enter":()=>vt(
In()),"Mod-Shift-Enter":()=>vt(Ce(he.value)),ArrowUp:Ki}}),Gt.value=0,o(),le.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,le?.destroy(),
le=null}},[]);let o=()=>le?.setSchema(Object.fromEntries((H.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return M(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Wi(){let e=H.value?.tables??[],t=new Set(Ce(he.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(w,{children:(n.length?n:e).map(
o=>r(w,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function Vi(){if(Ve.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{Ve.value=[],qn("query.history",[])};return r(w,{children:[r("ul",{class:"history",children:Ve.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(le?.setText(t),le?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var zt=y([]);function Dn(){document.hidden||P.value||!T("leader-ops")||te("/quorlite/queries").then(({queries:e})=>zt.value=
e,()=>{})}function Gi(){if(!T("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(zt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>Z(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(Dn,Dn);return r("u\
l",{class:"reads",children:zt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[J(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var Cs={Tables:Wi,History:Vi,Running:Gi};function zi(){let[
e,t]=_("Tables");M(()=>{Dn();let o=setInterval(Dn,3e3);return()=>clearInterval(o)},[]);let n=Cs[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(Cs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&zt.value.length>
0&&r("em",{children:zt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Ji({parts:e}){let t=[
...new Set(e.flatMap(hr))];return r(w,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:Vt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>Vt.value={...Vt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&vt(In())}),
r("span",{class:"faint",children:Zo(Vt.value[n]??"")})]}))})}function Qi(){let e=We.value,t=n=>{We.value={...e,...n},qn("query.settings",We.value)};return r(w,{
children:[e.level==="none"&&r(w,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:zo.
map(n=>r("option",{children:n}))})]})]})}function Yi(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),vt(e.shiftKey?Ce(he.value):
In()))}function Es(){M(()=>{ae()},[]);let e=Ce(he.value),t=_r(e,Gt.value),n=et.value&&t!==void 0&&!_e(t),o=T("execute");return r("section",{class:"page query",onKeyDown:Yi,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(ji,{}),r(zi,{})]}),r("div",{class:"run",children:[fe.value?r("butto\
n",{class:"main",onClick:()=>fe.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||P.value!==null,onClick:()=>vt(In()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:fe.value!==null||et.value||P.value!==null,onClick:()=>vt(e),children:"Run all"}),
U.value&&r(w,{children:[r("span",{children:U.value===at?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:fe.
value!==null,onClick:()=>Sr("COMMIT"),children:"Commit"}),r("button",{disabled:fe.value!==null,onClick:()=>Sr("ROLLBACK"),children:"Roll back"})]}),r(Ji,{parts:t?
[t]:[]}),n&&!xn("no_leader")&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),et.value&&!n&&We.value.level!=="none"&&r("bu\
tton",{onClick:()=>We.value={...We.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Le.value.
user?`${Le.value.user} has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Rn,{disabled:U.value!==null}),r(Qi,{})]}),r(ks,{settings:We.value})]})}var Pr="/quorlite/statements",$s="Statement statistics",$r=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:ht(e),Rr=[{field:"calls",label:"Calls",format:E},{field:"\
total_time",label:"Total time",format:$r},{field:"mean_time",label:"Mean",format:$r},{field:"max_time",label:"Max",format:$r},{field:"rows",label:"Rows",format:E},
{field:"errors",label:"Errors",format:E},{field:"full_scans",label:"Full scans",format:E}];function Xi(e){X.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Pr},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await te(`${Pr}?${mr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${He(n)} did not respond. The statistics of the other nodes were reset.`)}}}function Zi({statement:{sql:e,has_plan:t}}){let n=$e(()=>({sql:e,values:Ce(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?T("query")?r(Cr,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>_t(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>W(e),children:"Copy"})]})]})}function el({statements:e,sort:t,onSort:n}){
let[o,a]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Rr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(w,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Rr.map(({field:i,label:l,format:c})=>r("td",{class:`num ${s[i]===0?"faint":i}`,"data-label":l,children:c(s[i])}))]}),s.id===
o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+Rr.length,children:r(Zi,{statement:s})})})]},s.id))})]})})}function tl(){let[e,t]=_("total_time"),[n,o]=_(
""),a=kn(`${Pr}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r(
"div",{children:[r("h1",{children:$s}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query pla\
n."})]})}),r("div",{class:"toolbar",children:[I.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),
children:[r("option",{value:"",children:"All nodes"}),I.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"\
plain",onClick:a.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>Xi(a.reload),children:"Reset\u2026"})]}),r(Tn,{activity:a}),!s&&!a.error&&r("\
p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(w,{children:[r(el,
{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,A(s.count,"statement"),
".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function Rs(){return T("leader-ops")?r(tl,{}):r(Cn,{title:$s,
permission:"leader-ops"})}var nl=5e3,Ps=y(null);async function Lr(){try{Ps.value=(await Z("/version")).headers.get("x-quorlite-cluster-name")}catch{setTimeout(Lr,nl)}}function Ls(){return r(
"span",{class:"cluster-name",children:Ps.value??"Quorlite"})}var Nr=1e3,rl=["zero","one","two","three","four"],ol=e=>e.voter||e.catching_up===!0;function Un(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var sl={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Ns(e){let t=[sl[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${ne(e.done_bytes)} of ${ne(
e.total_bytes)}`:e.done_bytes>0&&ne(e.done_bytes),o=e.seconds_left&&`about ${J(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function Ms(e){return al(e)??il(e)??Mr(e.problems)??ul(e)}function al({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${tt(e)}.\
 Showing the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}
function il({isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Mr(e){
let t=[];for(let a of e){let s=t.find(([{name:i,remedy:l}])=>i===a.name&&l===a.remedy);s?s.push(a):t.push([a])}let[n,...o]=t.map(ll);return n&&{...n,otherProblems:o}}
function ll(e){let[{severity:t,summary:n,description:o,remedy:a}]=e,s=He([...new Set(e.map(c=>c.node))].sort()),l=e.every(c=>c.description===o)?o:e.map(c=>`${c.
description} (${c.node})`).join("; ");return{level:t==="critical"?"critical":"warn",title:`${s}: ${n}.`,text:`Details: ${l}. Remedy: ${a}.`}}function cl(e){let t=Math.
floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster can tolerate ${rl[t]??t} voter ${t===1?"failure":"fail\
ures"}.`}function ul(e){let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let o=t.filter(ol),s=t.filter(l=>l.catching_up||(e.lagOf(
l)??0)>Nr).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${J(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the \
only voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===
2?"both":`all ${o.length}`} voters are up.`,text:[cl(t),...s].join(" ")}}var As="application/json";function Jt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await Z(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
Y(t),await Io()};X.value={...e,run:i}}function Os({id:e}){Jt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:As,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function dl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=I.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Ds(e){
let{id:t}=e;Jt({title:`Remove ${t} from the cluster?`,lines:[dl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:As,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Bn(){Jt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function Hn(){Jt({title:`Compact the log on ${R.value}?`,lines:[`${R.value} truncates its log up to index ${E(Mt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download the whole database.","This does not create a backup. Nodes also compact their logs \
automatically."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Compact log",kind:"main",permission:"snapshot"},`Compacted the log on ${R.value}.`)}function qs(){
Jt({title:`Resync ${R.value}?`,lines:[`${R.value} stops serving requests until it has downloaded the database from ${z.value}.`,"Use this if you know that this \
node's data is corrupt or has diverged."],request:{method:"POST",path:"/quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${R.value} is \
resyncing.`)}var pl=5.2,Ar=10,Qt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Ar))/pl).toFixed(4)})`,ye=(e,t="")=>`${e.api_addr??""}/console/${t}`,ml=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function fl(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function hl({member:e,lag:t}){let n=fl(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Ar&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Qt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Qt(t??0)}})]})}function gl({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(w,{children:"leader"}):e.id===R.value&&L.value?.store.raft?.state==="Candidate"?r(w,{children:"candi\
date"}):r(w,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function bl(e){let t=e.
reachable&&e.id!==R.value?[{name:"Open console",href:ye(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&z.value&&T("leader-ops");return[...t,...n?[{name:"\
Make leader\u2026",run:()=>Os(e)}]:[],...e.id===R.value&&z.value&&T("snapshot")?[{name:"Compact log\u2026",run:Hn}]:[],...e.id===R.value&&!e.leader&&T("load")?[
{name:"Resync\u2026",red:!0,run:qs}]:[],...T("remove")&&z.value?[{name:"Remove\u2026",red:!0,run:()=>Ds(e)}]:[]]}function vl({member:e,gridRow:t}){let n=At(e),o=(n??
0)>Nr,a=n!==void 0&&e.reachable&&!e.quarantine&&!P.value,s=o?Sn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=P.value?[]:bl(e);return r("div",{
class:`node ${i} ${(n??0)>Ar?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===R.value&&r("span",{class:"\
faint",children:" this node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(gl,{member:e})}),r("span",{class:"address",role:"cell",children:e.
api_addr?r("a",{href:ye(e),children:ml(e)}):r("span",{class:"faint",children:"\u2013"})}),r(hl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[
s!==void 0&&r("span",{class:"soft",children:[J(s)," left"]}),(n??0)>=100?E(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"\
cell",class:"time num",children:e.id!==R.value&&e.time!==void 0?ht(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),r("span",{role:"cell",class:"more-cell",children:l.length>0&&r(Oe,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:r(Ln,{})})})]})}
var _l=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Is(){let e=L.value?.store.raft?.purged_index??0,t=Mt.value-e,n=e>0&&t>2e4;return r("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r(
"span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[r("s\
pan",{class:"title",children:"Entries behind"}),n&&r("span",{class:"old",style:{right:`calc(100% - ${Qt(t)} + 8px)`},children:"needs a snapshot"}),_l.map(([o,a])=>r(
"span",{class:"tick","aria-hidden":"true",style:{left:Qt(o)},children:a}))]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"columnh\
eader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"s\
r-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${I.value.length+2}`},children:e>0&&r("i",{style:{width:Qt(t)}})}),
I.value.map((o,a)=>r(vl,{member:o,gridRow:a+2},o.id))]})}var Or=y(null),yl=40,Us=6;function wl(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function xl(e,t,n){
let o=be-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function lt({title:e,unit:t,lines:n,format:o=E,minScale:a=1,placeholder:s}){let i=O(null),[l,c]=_({width:400,height:116});ue(()=>{let C=()=>{
let re=i.current?.querySelector("svg")?.getBoundingClientRect();re?.width&&c({width:re.width,height:re.height})},K=new ResizeObserver(C);return i.current&&K.observe(
i.current),C(),()=>K.disconnect()},[]);let{width:p,height:u}=l,[f,m]=[p-yl,u-20],d=wl(Math.max(a*.98,...n.flatMap(C=>C.points.filter(K=>!Number.isNaN(K))))),g=C=>C/
(be-1)*f,h=C=>m-C/d*(m-Us),b=Or.value,v=C=>C.points[b===null?C.points.length-1:b-(be-C.points.length)]??NaN,x=C=>!Number.isNaN(v(C))||n.every(K=>Number.isNaN(v(
K))),D=C=>C===n.length-1?"c1":"c2",N=C=>{let K=i.current?.getBoundingClientRect();K&&(Or.value=Math.min(be-1,Math.max(0,Math.round((C.clientX-K.left)/f*(be-1)))))},
B=b===null?"now":`${Math.round((be-1-b)*pt/60)} min ago`;return r("figure",{class:"chart",ref:i,onPointerMove:N,onPointerLeave:()=>Or.value=null,children:[r("fi\
gcaption",{children:[r("b",{children:e}),!s&&n.map((C,K)=>x(C)&&r("span",{class:`key ${D(K)} ${n.length===1?"only":""}`,children:[C.name," ",r("em",{children:Number.
isNaN(v(C))?"\u2013":o(v(C))})," ",t]}))]}),s?r("p",{class:"placeholder soft",children:s}):null,r("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(C=>r("line",{x1:"0",x2:f,y1:Math.round(h(d*C)),y2:Math.round(h(d*C))})),!s&&[.5,1].map(C=>r("text",{x:p,y:Math.round(h(d*C))+4,"text-anchor":"end",
children:o(d*C)})),!s&&n.map((C,K)=>r("path",{class:D(K),d:xl(C.points,g,h)})),b!==null&&!s&&r("line",{class:"cursor",x1:g(b),x2:g(b),y1:Us,y2:m}),r("text",{class:"\
time",x:"0",y:u-4,children:"15 min ago"}),r("text",{class:"time",x:f,y:u-4,"text-anchor":"end",children:B})]})]})}function Fn(e=Ue.value){return Ms({localId:R.value,leader:z.value,members:I.value,offlineSince:P.value,isStatusDenied:Ie.value,problems:e,lagOf:At,catchUpSeconds:Sn})}
function Dr(){let e=I.value.filter(t=>t.id!==R.value&&t.reachable&&t.api_addr);return e.length===0?null:r(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(w,{children:[n>0&&", ",r("a",{href:ye(t,location.hash),children:t.id})]})),"."]})}function qr({health:e}){return e.otherProblems?.map(({level:t,title:n,
text:o})=>r("p",{children:[r("b",{class:t,children:n})," ",o]}))}function Sl(){let e=Fn(),t=L.value?.store.open&&!P.value,n=`quorlited -node-id n2 -join ${L.value?.
store.addr} data2`,o=I.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${L.value?"":"delayed"}`,children:[r("div",{role:"status",children:[
r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(Dr,{})]}),r(qr,{health:e}),t&&L.value?.store.jobs?.map(a=>r("p",{children:Ns(a)})),o&&
r("p",{class:"command",children:[r("code",{children:n}),r("button",{onClick:()=>W(n),children:"Copy"})]})]}),t&&z.value&&T("snapshot")&&r("div",{class:"actions",
children:r("button",{class:"plain",onClick:Bn,children:"Check consistency\u2026"})})]})}var kl=e=>e<10?e.toFixed(1):E(e);function Bs(e){let[t,n]=e>=1e9?["GB",1e9]:
["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function Tl(){let e=Xe.value,t=c=>e.map(c),n=(...c)=>Math.max(0,...e.flatMap(p=>c.map(
u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=Bs(n(c=>c.database,c=>c.log)),s=Bs(n(c=>c.memory)),i=I.value.find(c=>c.leader),
l=Be.value?null:i?r(w,{children:["Measured on ",r("a",{href:ye(i),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"charts",children:[r(
lt,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(lt,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),r(lt,{title:"\
Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:kl,minScale:5,placeholder:l}),r(lt,{title:"Replication l\
ag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||R.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),r(lt,{title:"Disk",unit:a.unit,lines:[{name:"lo\
g",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,minScale:1e6}),r(lt,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.memory)}],
format:s.format,minScale:1e6})]})}function Cl(){let[e,t]=[pr.value,Ze.value],n=Be.value&&e&&t&&e!==t?Mo(e,t):[],o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;
let a=s=>s<10?s.toFixed(2):E(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r(
"li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[r("b",{children:a(s.ms)})," ",s.name]}))})]})}
var Hs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.
entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,
...e.build,...e.node})]];function El({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:
s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",{children:t.map(([o,a])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:a||
"\u2013"})]}))})}function $l(){let[e,t]=_(""),n=L.value;if(!n)return null;let o=JSON.stringify(n,null,2),a=Hs.find(([s])=>s===e);return r("section",{class:"more",
children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",R.value]}),[...Hs.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(El,{tree:a[1](n)}),e==="Status as JSON"&&r(w,{children:[r("button",{class:"plain",onClick:()=>W(
o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Fs(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${J(n)} left`}`}
function Rl(){let{verification:e,hashing:t}=L.value?.store.divergence??{},n=t?` \xB7 ${Fs("hashing",t)}`:"";return e?.running?` \xB7 ${Fs("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${J(e.age_seconds)} ago${n}`:n}function Ks(){let e=L.
value,t=e?.store.raft;return r("section",{class:`page cluster ${P.value?"stale":""}`,children:[r(Sl,{}),e?.store.open&&r(w,{children:[r(Is,{}),r("div",{class:"p\
art",children:[r("h2",{children:R.value}),r("span",{class:"soft",children:["up ",J(Un(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr,
" \xB7 term ",t?.term,Rl()]})]}),r(Tl,{}),r(Cl,{}),r($l,{})]})]})}var Yt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function yt(e,t,n){let o={};try{for await(let a of _n(await Z(
e,t))){if(o=JSON.parse(a),!o.progress)continue;let{stage:s,bytes:i,total_bytes:l,index:c}=o.progress,p=l?` of ${ne(l)}`:"";n(`Progress: ${s}${i?`, ${ne(i)}${p}`:
c?`, entry ${E(c)}`:""}\u2026`)}}catch(a){if(![ke,TypeError,SyntaxError].some(s=>a instanceof s))throw a}if(o.result)return o.result;throw new Yt(o.error??"The \
connection to the node was lost.",!o.error||o.code==="outcome_unknown")}var Kn="/quorlite/backups",Xt=e=>pe(Date.parse(e));function Pl({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${Xt(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Ll({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let a=t.
length>0?`, except for ${A(t.length,"gap")}`:"";return`Restorable from ${Xt(n.from)} to ${Xt(o.until)}${a}.`}function Nl({history:e}){let{id:t,state:n,is_own:o,
is_foreign:a,bytes:s,last_write:i}=e,l=[o&&"this cluster",a&&"files without a manifest",n==="retired"&&"retired",i&&`last write at ${Xt(i)}`,ne(s)];return r(w,{
children:["History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function Ml({listing:e,showsNames:t,isBusy:n,verify:o}){let a=e.histories.
length>1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r(
"tr",{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),a&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"S\
ize"}),r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:Xt(s.time),children:s.label})}),t&&r(
"td",{children:r("code",{children:s.name})}),a&&r("td",{children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("span",{class:"warnin\
g",children:", missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:ne(s.bytes)}),r("td",{class:"num",children:r(
"button",{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function js({listing:e,setListing:t}){let[
n,o]=_(!1),[a,s]=_(""),[i,l]=_(null),c=O(null),p=h=>l({status:"running",text:h}),u=async()=>{try{t(await te(Kn)),s("")}catch(h){s(h.message)}};M(()=>(T("backup")&&
u(),()=>c.current?.abort()),[]);let f=async()=>{p("Taking a backup\u2026");try{let{index:h}=await yt(Kn,{method:"POST"},p);T("backup")&&await u(),l({status:"suc\
ceeded",text:h===null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(h){l({status:"fa\
iled",text:h.message})}},m=()=>{X.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled \
backup, it can expire earlier backups."],request:{method:"POST",path:Kn},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{f()}}},d=async h=>{
let{signal:b}=c.current=new AbortController;p(`Verifying ${h?.label??"the newest state"}\u2026`);try{let v=await yt(`${Kn}/verify${h?`?${new URLSearchParams({name:h.
name})}`:""}`,{method:"POST",signal:b},p);l({status:v.is_valid?"succeeded":"failed",text:Pl(v)})}catch(v){l({status:"failed",text:v.message})}},g=i?.status==="r\
unning";return r("section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),T("backup")&&r(w,{children:[r(
"label",{children:[r("input",{type:"checkbox",checked:n,onChange:h=>o(h.currentTarget.checked)})," Show names"]}),r("button",{class:"plain",onClick:u,children:"\
Refresh"}),r("button",{class:"plain",disabled:g,onClick:()=>d(),children:"Verify latest"})]}),T("snapshot")&&r("button",{class:"plain",disabled:g,onClick:m,children:"\
Back up now\u2026"})]}),e&&e.backups.length>0&&r(Ml,{listing:e,showsNames:n,isBusy:g,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?A(e.backups.
length,"backup"):"There is no backup"," at ",e.destination,"."]}),e?.histories.map(h=>r("p",{children:[e.histories.length>1&&r(Nl,{history:h}),Ll(h)]},h.id)),e?.
default&&e.histories.length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.
length>0&&!xn("backup_conflict")&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!T("snapshot")&&r("p",{class:"soft",children:"\
Taking a backup requires the snapshot permission."}),!T("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),
r("div",{role:"status",children:i&&i.status!=="failed"&&r("p",{class:g?"soft":"",children:i.text})}),[...new Set([a,i?.status==="failed"&&i.text])].filter(Boolean).
map(h=>r("p",{class:"error",role:"alert",children:h}))]})}function Ws(e,t){let n=a=>Math.abs(Date.parse(a)-t),o=null;for(let{from:a,until:s}of e){if(Date.parse(a)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let i of[
a,s])(o===null||n(i)<=n(o))&&(o=i)}return o}function Vs({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:m})=>m)??e.histories.find(({id:m})=>m===e.default?.history),a=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!a||!s)return null;let i=Date.parse(a.from),l=Date.parse(s.until),c=Math.max(1,l-i),p=m=>Math.min(1,Math.max(0,(m-i)/c))*100,u=e.backups.filter(
m=>m.history===o.id&&!m.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:m=>{let d=m.currentTarget.getBoundingClientRect(),
g=Math.round(i+(m.clientX-d.left)/d.width*c),h=Ws(o.ranges,g);h&&n(h)},children:[o.gaps.map(m=>{let d=Date.parse(m.from),g=Date.parse(m.until),h=`Not restorable\
 between ${pe(d)} and ${pe(g)}`;return r("span",{class:"gap",title:h,style:{left:`${p(d)}%`,right:`${100-p(g)}%`}})}),u.map(m=>r("i",{title:`Backup ${m.label}`,
style:{left:`${p(Date.parse(m.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:pe(i)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:pe(l)})]})]})}var Al="The restore either took effect completely or not at all. Check the data before you repeat it.",Gs=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),zs=e=>({at:e,description:`at ${pe(Date.parse(e))}`,time:Date.parse(e)}),Js=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,Ol=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function Qs(e,t,n,o){
try{return await yt(t,{method:e,signal:o},n)}catch(a){throw a instanceof Yt?new Error(`${a.message}
${e==="POST"&&a.isOutcomeUnknown?Al:"No changes were made."}`):a}}function Dl({plan:e,addTable:t}){return r(w,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${A(n.rows_inserted,"row")}`,`update ${E(n.rows_updated)}`,`delete ${E(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",A(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",A(n.rows_inserted,"row")," missing, ",E(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function ql({restorePoint:e}){let[t,n]=_(""),[o,a]=_({}),s=O(null),i=O(!1),l=Js(e.at,t);ue(()=>(a({}),i.current&&p(),i.current=!1,()=>s.
current?.abort()),[l]);let c=h=>{i.current=!0,n(`${t}, ${h}`)},p=async()=>{let{signal:h}=s.current=new AbortController,b=v=>h.aborted||a(v);b({progress:"Reconst\
ructing the database\u2026"});try{b({plan:await Qs("GET",l,v=>b({progress:v}),h)})}catch(v){b({error:v.message})}},u=h=>{let b=h.tables.map(x=>x.name).join(", "),
v=Js(h.restore_point.at,t);X.value={title:`Restore ${b}?`,lines:[`This restores the state ${e.description}. All later changes to ${b} are lost.`,"The restore is\
 atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:v},confirmLabel:"Restore",kind:"danger",permission:"\
load",run:async()=>{try{a({plan:await Qs("POST",v,x=>a({plan:h,progress:x})),isRestored:!0})}catch(x){throw a({plan:h}),x}Y(`Restored ${b} to the state ${e.description}\
.`),await ae()}}},{progress:f,error:m,plan:d,isRestored:g}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:[
"The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:de(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"\
Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",
value:t,onInput:h=>n(h.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(h=>h.type==="table").map(h=>r("option",{value:h.
name}))}),r("button",{class:"plain",disabled:!t.trim()||!!f,onClick:p,children:"Preview"}),T("load")&&r("button",{class:"plain",disabled:!d||g||!!f,onClick:()=>d&&
u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[f&&r("p",{class:"soft",children:f}),!f&&!d&&!m&&r("p",{class:"soft",children:t.trim()?"Click\
 Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!T(
"load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",children:g?"The restore made these changes:":"Th\
e restore would make these changes:"}),d&&r(Dl,{plan:d,addTable:c})]}),m&&r("p",{class:"error",role:"alert",children:m})]})}function Ys({listing:e}){let[t,n]=_(
{status:"idle"}),[o,a]=_(""),[s,i]=_(""),[l,c]=_(null),p=O(null);M(()=>()=>p.current?.abort(),[]);let u=async()=>{p.current?.abort();let{signal:g}=p.current=new AbortController,
h=v=>g.aborted||n(v),b=new URLSearchParams({contains:o});s&&b.set("at",new Date(s).toISOString()),h({status:"running",progress:"Searching\u2026"});try{let v=await yt(
`/quorlite/archive?${b}&progress`,{signal:g},x=>h({status:"running",progress:x}));h({status:"done",result:v})}catch(v){h({status:"failed",error:v.message})}},f=g=>{
c(zs(g)),i(Ol(Date.parse(g)))},m=t.status==="done"?t.result:null,d=m?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time \
recovery"}),e&&r(Vs,{listing:e,selectedMs:l?.time,selectTime:f}),r("form",{onSubmit:g=>{g.preventDefault(),u()},children:[r("label",{children:["Statements conta\
ining ",r("input",{placeholder:"DELETE FROM customers",value:o,onInput:g=>a(g.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"\
datetime-local",step:"1",value:s,onInput:g=>i(g.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!s,
onClick:()=>c(zs(new Date(s).toISOString())),children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"error",role:"alert",children:t.error}),r("div",{role:"\
status",children:[t.status==="idle"&&r("p",{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),t.status===
"running"&&r("p",{class:"soft",children:t.progress}),m&&d.length===0&&r("p",{class:"soft",children:"No matching statements in that hour."})]}),m?.gaps.map(({message:g})=>r(
"p",{class:"warn",children:["Warning: ",g]})),d.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[d.toReversed().map(
g=>r("li",{children:[r("span",{class:"num",children:pe(Date.parse(g.time))}),r("code",{children:[g.has_error&&r("b",{class:"failed",children:"Returned an error"}),
" ",g.text]}),r("button",{"aria-pressed":l?.at===Gs(g).at,onClick:()=>c(Gs(g)),children:"Before this\u2026"})]})),m?.has_more&&r("li",{class:"soft",children:"Th\
ere are older entries. Narrow the search or choose an earlier time."})]}),l&&r(ql,{restorePoint:l})]})}async function Xs(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,o=new TextDecoder().
decode(n?await Il(e):t);if(o.startsWith("PGDMP")||o.startsWith("toc.dat\0")||n&&o.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(o==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function Il(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Ir=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Zs(e,t,n,o,a){return new Promise((s,i)=>{let l=new XMLHttpRequest;
l.open("POST",de(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader("x-quorlite-console","1");for(let[
c,p]of Object.entries(lr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.upload.onload=()=>o({sent:e.size,total:e.
size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored before you retry.")),l.onabort=()=>i(new Error(
"Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>299)return i(new Error(c||`The node retur\
ned HTTP ${l.status}.`));let p=Ul(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}function Ul(e){if(!e)return;let{error:t,
results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var Ur=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function Bl(e){if(!e&&ft.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=L.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${tt(Date.parse(t))}.`:""}`};let n=Ho(e.upload_destination??""),
o=e.upload_interval??"",a=`The leader uploads a backup to ${n} every ${J(Un(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is \
behind${s.recoverable_until?`: it ends at ${tt(Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${a}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.
now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${J(u)} ago. The\
 leader archives every write to ${n}.`}}let i=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${i>0?`; the l\
ast successful backup was at ${tt(i)}`:""}.`,text:`${e.last_error}. ${a}`};if(!(i>0))return{level:"warn",title:"No backup has been reported yet.",text:a};let l=(Date.
now()-i)/1e3,c=(L.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${A(c,"log entry has","log entries have")} been written since the last bac\
kup.`:"Nothing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${J(l)} ago.`,text:`${a} ${p}`}}function wt({group:e,label:t,
description:n,onChange:o,...a}){return r("label",{class:"choice",children:[r("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...a,onChange:s=>o(s.currentTarget.
checked)}),r("b",{children:t}),r("span",{children:n})]})}function Hl({tables:e,setTables:t}){return r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(H.value?.tables??[]).filter(n=>n.type==="table").map(({name:n})=>r("label",{children:[r("input",{type:"checkbox",checked:e.includes(n),onChange:o=>t(
o.currentTarget.checked?[...e,n]:e.filter(a=>a!==n))})," ",n]}))]})}function Fl(){let[e,t]=_("sqlite3"),[n,o]=_({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[a,s]=_(
[]),i=d=>({checked:n[d],onChange:g=>o({...n,[d]:g})}),l=(Ze.value?.get("quorlite_database_bytes")??0)+(Ze.value?.get("quorlite_wal_bytes")??0),c=[n.vacuum?"vacu\
um":n.deleteMode&&"fmt=delete"],p=["fmt=sql",a.length>0&&`tables=${a.map(encodeURIComponent).join()}`],u=[...e==="sql"?p:c,n.gzip&&"compress",n.local&&"noleader"].
filter(Boolean),f=`backup.${e}${n.gzip?".gz":""}`,m=`/db/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),r(wt,
{group:"format",label:"SQLite file",description:l?`${ne(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sqlite3")}),r(wt,{group:"format",label:"SQL text",
description:a.length>0?`only ${A(a.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),r("details",{children:[r("summary",{children:"More o\
ptions"}),e==="sql"?r(Hl,{tables:a,setTables:s}):r(w,{children:[r(wt,{label:"Vacuum",description:"smaller; needs disk space for a second copy on the node",...i(
"vacuum")}),r(wt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...i("deleteMode"),checked:n.deleteMode||n.vacuum,disabled:n.
vacuum})]}),r(wt,{label:"gzip",description:"decompress the file before you restore it",...i("gzip")}),r(wt,{label:"From this node",description:"bypasses the lea\
der; may be missing the latest writes",...i("local")})]}),r("p",{children:r("a",{class:"button",href:de(m),download:f,children:"Download"})})]})}function Kl({upload:e,
cancel:t}){let{file:n,kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",
children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload pr\
ogress"}),r("p",{class:"num soft",children:[s.isSent?`Uploaded ${ne(s.total)}. Validating\u2026`:`${ne(s.sent)} of ${ne(s.total)}, about ${J(l)} left`,!s.isSent&&
r("button",{onClick:t,children:"Cancel"})]})]})}function jl(){let[e,t]=_(null),[n,o]=_(""),[a,s]=_(!1),i=O(null),l=O(null),c=I.value.length,p=async(m,d)=>{let g=Date.
now();l.current=new AbortController;let h=b=>t({file:m,kind:d,startedAt:g,progress:b});h({sent:0,total:m.size,isSent:!1});try{await Zs(m,d,Ir(d,c),h,l.current.signal),
Y(d==="SQL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(b){o(b.message)}t(null)},u=async m=>{if(o(""),!!m)try{
let d=await Xs(m),g=c===1?"this node":c?`all ${c} nodes`:"all nodes";X.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[
d==="SQL text"?`The script runs atomically on ${g}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${g}.`,...d==="SQLi\
te file"?["If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(w,{children:[r("a",{href:de(
"/db/backup"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Ir(d,c),body:`@${m.name}`},
confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[
r("h2",{children:"Restore from a file"}),e?r(Kl,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${a?"over":""}`,onDragOver:m=>(m.preventDefault(),
s(!0)),onDragLeave:()=>s(!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,
"aria-label":"File to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",c===1?"this node":c?`all ${E(c)} nodes`:"all\
 nodes","."]})]})}function ea(){let[e,t]=_(null);M(()=>{ae()},[]);let n=Mr(Ue.value.filter(Ur))??Bl(L.value?.auto_backups),o=L.value!==null&&!L.value.auto_backups,
a=I.value.find(i=>i.voter&&i.reachable),s=`quorlite backup download backup.sqlite3 --host ${de("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[
r("div",{class:`headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:L.value?n.title:"Backup"}),r("p",{children:L.value&&n.text}),r(qr,
{health:n}),o&&ft.value&&a&&r("p",{children:r("a",{href:ye(a,"#backup"),children:["Open this page on ",a.id]})}),o&&!ft.value&&r("p",{class:"command",children:[
r("code",{children:s}),r("button",{onClick:()=>W(s),children:"Copy"})]})]})}),!P.value&&L.value?.auto_backups&&r(js,{listing:e,setListing:t}),!P.value&&L.value?.
auto_backups&&T("backup")&&r(Ys,{listing:e}),!P.value&&r("div",{class:"pair",children:[T("backup")?r(Fl,{}):r("p",{class:"soft",children:"Downloading backups re\
quires the backup permission."}),T("load")?r(jl,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var Zt=200,we=y({}),Wl=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function xt(e){if(e.type!=="table")return[];let t=fr(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(ee):[Wl(e)]}function en(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Ke(e):e instanceof me&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function ta(e,t,n,o){let a=xt(
e),s=e.columns.map(v=>ee(v.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=v=>v.length===1?v[0]:`(${v.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(v=>en(v,l)))}`);let u=a.length?` ORDER BY ${a.map(v=>`${v}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",f=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...a,...s].join(", ")} FROM ${ee(e.name)}${f}${u} LIMIT ${Zt+1}`,[d]=await ot(
[{sql:m,values:l}],`&level=${o}`),g=(d?.rows??[]).map(v=>({key:v.slice(0,a.length),cells:v.slice(a.length)})),h=g.length>Zt,b=g.slice(0,Zt);return i&&b.reverse(),
{rows:b,hasNewer:i?h:n!==null,hasOlder:a.length>0&&(i||h)}}async function St(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await ot([{sql:`SELECT count(*) FROM ${ee(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return st(i)?
Number(i):null}var xe=y(new Map),Br=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${ve(n)}`)]),kt=(e,t)=>xe.value.get(Br(e,t)),Wn=e=>[...xe.value.values()].filter(
t=>t.table.name===e.name);function na(e){let t=new Map(xe.value),n=Br(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),xe.value=t}function Hr(e,t,n,o){
let a=kt(e,t),s=new Map(a?.changes);Ke(o)===Ke(t.cells[n]??null)?s.delete(n):s.set(n,o),na({table:e,row:t,changes:s,isDeleted:!1})}function ra(e,t){na({table:e,
row:t,changes:new Map,isDeleted:!kt(e,t)?.isDeleted})}function Fr(e){let t=new Map(xe.value);for(let n of e)t.delete(Br(n.table,n.row));xe.value=t}function Kr(e,t,n){
let o=kt(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function oa({table:e,row:t,changes:n,isDeleted:o},a=en){let s=[],i=h=>ee(e.columns[h]?.name??
""),l=[...n].map(([h,b])=>`${i(h)} = ${a(b,s)}`),c=xt(e),p=c.map((h,b)=>`${h} = ${a(t.key[b]??null,s)}`),m=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,b)=>b):[...n.keys()]).filter(h=>!c.includes(i(h))).map(h=>`${i(h)} IS ${a(t.cells[h]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${ee(e.name)} WHERE ${d}`:`UPDATE ${ee(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var jr=e=>oa(e,Ke).sql,jn={text:"",key:""};async function sa(e){
let t=e.map(i=>oa(i)),n=e.map(jr).join(";");jn.text!==n&&(jn={text:n,key:Fe()});let o=await Me("/db/execute",t,()=>!0,{headers:{"idempotency-key":jn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(jn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return Fr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{xe.value.size>0&&e.preventDefault()});var Gn=new Set([""]);function Se(e,t=""){return Gn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var aa=2,Vn=104,Vl=[8,175];function ia({
slot:e,isAbove:t,related:n,isCentered:o}){let a=o?92:Vl[e]??0,s=a+Vn/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,f=m=>m.length>14?
`${m.slice(0,13)}\u2026`:m;return r("a",{href:Se(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("re\
ct",{x:a+.5,y:t?.5:141.5,width:Vn,height:"26",rx:"3"}),r("text",{x:a+Vn/2,y:t?18:159,"text-anchor":"middle",children:f(n.table)}),r("text",{class:"on",x:u?s-4:s+
4,y:t?46:134,"text-anchor":u?"end":"start",children:f(n.on)})]})}function Gl({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.
table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.
length+o.length===0)return r("p",{class:"soft first",children:"None."});if(t.length>aa||o.length>aa)return r("ul",{class:"columns two",children:[t.map(i=>r("li",
{children:[r("b",{children:i.on}),r("span",{children:["\u2192 ",r("a",{href:Se(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("\
a",{href:Se(i.table),children:i.table})}),r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r(
"svg",{class:"relations",viewBox:`0 ${a} 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(ia,{slot:l,isAbove:!0,related:i,
isCentered:t.length===1})),o.map((i,l)=>r(ia,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Vn,
height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function la({table:e}){
let[t,n]=_(!1),o=s=>{let i=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===
1&&u.columns[0]===s&&!i?.key);return[...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].
filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Struct\
ure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(Gl,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.
map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h\
2",{children:"Indexes"}),r("ul",{class:"columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(
", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{title:s.name,children:s.name}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(w,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>W(e.sql),children:"Copy"})]})]})}var zl=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function ca({table:e,close:t}){let[n,o]=_({}),[a,s]=_(""),i=O(Fe()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],f=p.map(d=>{let g=n[d.name]??"";return en(/char|clob|text/.test(d.type)?g:gt(g),u)}),
m=p.length?`(${p.map(d=>ee(d.name)).join(", ")}) VALUES (${f.join(", ")})`:"DEFAULT VALUES";try{let d=await Me("/db/execute",[{sql:`INSERT INTO ${ee(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Fe());let g=d.error??d.results[0]?.error;if(g)throw new Error(
g);Y(`1 row inserted at log index ${E(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r(Te,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:zl(
p),autocomplete:"off",spellcheck:!1,onInput:f=>{o({...n,[p.name]:f.currentTarget.value}),i.current=Fe()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Jl={rows:[],hasNewer:!1,hasOlder:!1},Ql=64*1024,Yl=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:gt(n)};function ua(e,t,n){let o=`DROP ${e.toUpperCase()} ${ee(t)}`,a=nt([rt(),{sql:o}]);X.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${A(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Pn():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await Me("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);Y(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await ae()}}}function Xl({grid:e,editing:t,onDone:n}){let o=O(null),a=e.cellBox(t.row,t.column);if(ue(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function Zl({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),a=Wn(e),s=pn(async()=>{
o({busy:!0,error:""});try{let u=await sa(Wn(e));o({busy:!1,error:""}),u.savedCount&&Y(`${A(u.savedCount,"row")} changed at log index ${E(u.index)}.`),t(u.conflicts)}catch(u){
o({busy:!1,error:u.message})}},[e,t]);if(M(()=>{let u=f=>{(f.ctrlKey||f.metaKey)&&f.key==="Enter"&&Wn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",u),()=>removeEventListener("keydown",u)},[s]),a.length===0)return null;let i=a.reduce((u,f)=>u+f.changes.size,0),l=a.filter(u=>u.isDeleted).length,c=[
i>0&&`${A(i,"cell")} changed`,l>0&&`${A(l,"row")} deleted`].filter(Boolean).join(", "),p=et.value||P.value!==null;return r("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",{onClick:()=>Fr(a),children:"Discard"}),
r("button",{class:"write",disabled:n.busy||p,onClick:s,children:[n.busy?"Saving\u2026":`Save ${A(a.length,"row")}`," ",r("kbd",{children:"Ctrl \u21B5"})]})]}),r(
"pre",{tabIndex:0,children:ts(a.map(u=>`${jr(u)};`).join(`
`)).map((u,f)=>f%2===0?u:u.startsWith("'")?r("i",{children:u}):r("b",{children:u}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:p?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function ec({table:e,onInserted:t,filter:n}){let[o,a]=_(!1),s=we.value[e.name],i=T("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{W(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>ua("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>ua(l,e.name,s)}]:[]],p=()=>_t(`SELECT ${e.columns.map(u=>ee(u.name)).join(", ")}
FROM ${ee(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=Se(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?A(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(Rn,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Oe,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Ln,{})}),o&&
r(ca,{table:e,close:u=>{a(!1),u&&t()}})]})}function da({table:e,filter:t}){let[n,o]=_(null),[a,s]=_(null),[i,l]=_(1),[c,p]=_(""),[u,f]=_(null),[m,d]=_(null),[g,
h]=_(0),b=O(null),v=T("execute")&&xt(e).length>0,x=pn(async S=>{let k=et.value?"none":"weak";try{o(await ta(e,t,S,k)),p("")}catch(F){p(F.message)}},[e,t]);M(()=>{
x(a)},[a,x]),M(()=>{t&&St(e,t,"1s").then(d)},[e,t]);let D=pn((S=[])=>{let k=S.map(F=>F.row.key.map(ve).join(", "));k.length&&Y(`Row ${k.join("; ")} was changed \
by another client and was not overwritten.`),x(a),St(e,"","200ms").then(F=>we.value={...we.value,[e.name]:F})},[x,a,e]),N=S=>{let k=S==="older"?n?.rows.at(-1):n?.
rows[0];k&&(l(Math.max(1,S==="older"?i+(n?.rows.length??0):i-Zt)),s({key:k.key,direction:S}))},{rows:B}=n??Jl,C=t?m:we.value[e.name],K=xt(e),re={columns:e.columns.
map(S=>S.name),numbered:!1,label:`Rows of ${e.name}`,value:(S,k)=>{let F=B[S];return F?Kr(e,F,k):null},mark:(S,k)=>{let F=B[S]&&kt(e,B[S]);return F?k<0?`changed\
 ${F.isDeleted?"removed":""}`:F.changes.has(k)?"edited":"":""},link:(S,k)=>{let F=e.columns[k]?.name??"",nn=e.foreignKeys.find(zr=>zr.from.length===1&&zr.from[0]===
F);return nn&&Se(nn.table,`${nn.to[0]??"rowid"} = ${Ke(B[S]?.cells[k]??null)}`)},selected:h,open:(S,k)=>{let F=B[S]?.cells[k];!(!v||e.columns[k]?.generated||F instanceof
Uint8Array&&F.length>Ql)&&B[S]&&f({row:S,column:k,text:ve(Kr(e,B[S],k))})},clear:(S,k)=>v&&B[S]&&Hr(e,B[S],k,null)},tn=S=>{let k=u&&B[u.row];k&&S!==null&&Hr(e,k,
u.column,Yl(e,u.column,S,k.cells[u.column]??null)),f(null),b.current?.element.focus()},oe=B[g],Ee=i+B.length-1;return r("div",{class:"table",children:[r(ec,{table:e,
filter:t,onInserted:D}),r("form",{class:"where",onSubmit:S=>(S.preventDefault(),location.hash=Se(e.name,new FormData(S.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&!P.value&&r("p",{class:"error",role:"alert",children:c}),n&&B.length===0&&!c?r("p",{class:"result\
-body empty",children:t?"No matching rows.":"No rows yet."}):n?r(Mn,{source:n,rows:B.length,version:xe.value,options:re,grid:S=>b.current=S}):r("p",{class:"resu\
lt-body empty soft delayed",children:c?"":"Loading\u2026"}),u&&b.current&&r(Xl,{grid:b.current,editing:u,onDone:tn}),r("div",{class:"foot",children:[r("span",{role:"\
status",children:B.length>0&&`${E(i)}\u2013${E(Ee)}${typeof C=="number"?` of ${E(C)}`:""}${K.length?`, sorted by ${K.join(", ")} descending`:""}`}),r("span",{class:"\
grow"}),v&&oe&&r("button",{onClick:()=>ra(e,oe),children:[kt(e,oe)?.isDeleted?"Keep":"Delete"," row ",oe.key.map(ve).join(", ").slice(0,40)]}),r("button",{disabled:!n?.
hasNewer,onClick:()=>N("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>N("older"),children:"Older \u203A"})]}),r(Zl,{table:e,onSaved:D})]})}var tc="200ms";async function nc({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||P.value)return;t.type==="table"&&(we.value={...we.value,[t.
name]:await St(t,"",tc)})}}function rc({table:e}){let t=we.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:E(t)});let n=async()=>{
we.value={...we.value,[e.name]:await St(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function oc({tables:e,
selected:t}){let[n,o]=_(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...xe.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:Se(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(rc,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&a[0]&&(location.hash=Se(a[0].name))}),r("ul",{children:a.filter(c=>c.type!=="vie\
w").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}function sc({table:e,filter:t}){let[n,o]=_(Gn.has(t));if(n)return r(da,{table:e,
filter:t});let a=()=>location.replace(Se(e.name));return r("div",{class:"table",children:r(Te,{label:"Run the filter from this link?",onClose:a,children:[r("h2",
{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"plain",onClick:a,
autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{Gn.add(t),o(!0)},children:"Run filter"})]})]})})}var ac=`CREATE TABLE pet (\
>>>>>>> 0abf2cbf (wip)

  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
<<<<<<< HEAD
);`;function hi({rest:e}){L(()=>{se().then(()=>H.value&&uc(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:A.
value?"":$n.value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",x("execute")&&r("button",{class:"\
link",onClick:()=>xt(fc),children:"Create one"})]});let i=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(
pc,{tables:o.tables,selected:i}),i?r(mc,{table:i,filter:n},`${i.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),i&&r(ui,{table:i},i.
name)]})}var le=S("");function Vr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var $t=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function hc(){let e=H.value?.tables??[],t=U.value.filter(n=>n.id!==N.value&&n.api_addr);
return[$t("Cluster","C"),$t("Query","Q"),$t("Data","D"),$t("Statements","S"),$t("Events","E"),$t("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(we(n))})),...x("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:Bn},{name:"Compact log\u2026",kind:"action",go:Hn}]:[],{name:"Toggle theme",kind:"action",go:Vr},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>le.
value="shortcuts"}]}function gi(){return le.value==="palette"?r(gc,{}):null}function gc(){let[e,t]=_(""),[n,o]=_(0),i=hc().filter(({name:l})=>l.toLowerCase().includes(
e.toLowerCase())).slice(0,9),s=l=>{le.value="",l?.go()},a=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+i.length)%Math.max(1,i.length))),
l.key==="Enter"&&(l.preventDefault(),s(i[n]))};return r($e,{label:"Go to",class:"finder",onClose:()=>le.value="",children:[r("input",{class:"find-field",placeholder:"\
Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":i[n]?`found\
-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:a}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matche\
s",children:i.map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kb\
d",{children:l.keys})]}))})]})}var bc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or ac\
tion"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty e\
ditor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C",
"copy a cell"],["Esc","close a dialog, or leave the table"]];function bi(){return le.value!=="shortcuts"?null:r($e,{label:"Keyboard shortcuts",onClose:()=>le.value=
"",children:[r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:bc.map(([e,t])=>r("\
div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),le.value=""),children:r("button",{
class:"plain",autofocus:!0,children:"Close"})})]})}var vc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},_c=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function vi(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
le.value=le.value==="palette"?"":"palette";return}if(_c(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=vc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")le.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Gr={cluster:Ks,query:Ps,data:hi,statements:Ns,events:Ko,backup:ni},_i=S(location.hash.slice(1));addEventListener("hashchange",()=>_i.value=location.hash.slice(
1));function yc(){let[e="",...t]=_i.value.split("/"),n=Ee.value&&x("query")?"data":"cluster";return{name:e in Gr?e:n,rest:t.map(decodeURIComponent)}}function wc(){
let e=A.value?"unreachable":D.value&&!J.value?"no leader":"",t=e||(Ke.value?"leader":vt.value?"read replica":"follower"),n=()=>[...U.value.filter(o=>o.id!==N.value&&
o.api_addr).map(o=>({name:`Open ${o.id}'s console`,href:we(o,location.hash)})),{name:`Version ${D.value?.build.version.replace(/^v/,"")}`,href:ue("/licenses")}];
return N.value?r(Ie,{label:`This console is served by ${N.value}, ${t}. Open another node's console`,class:`here ${e?"bad":Ke.value?"is-leader":""}`,actions:n,children:[
r("b",{children:N.value})," ",r("i",{children:t})]}):null}function Sc(){let{user:e}=Fe.value;return e?r("span",{class:"user",title:`Signed in as ${e}`,children:[
r("svg",{viewBox:"0 0 16 16",role:"img","aria-label":"Signed in as",children:[r("circle",{cx:"8",cy:"5",r:"2.8"}),r("path",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),
r("span",{children:e})]}):null}function xc({name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",
children:[r("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5\
 1v16"})]}),r("span",{children:"Quorlite"})]}),r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(Gr).map(t=>r("a",{href:`#${t}`,"aria-current":t===
e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),r(wc,{}),r(Sc,{}),r("button",{class:"find",onClick:()=>le.value="palette",children:["Go to\u2026 ",
r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","aria-label":"Toggle theme",onClick:Vr,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[
r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function kc({name:e}){let t=Fn(We.value.filter(n=>e!=="bac\
kup"||!Br(n)));return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&
r(qr,{})]})}function Tc(){let{name:e,rest:t}=yc(),n=Gr[e];return r(w,{children:[r("a",{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.querySelector(
"main")?.focus()),children:"Skip to content"}),r(xc,{name:e}),r(kc,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:"\
status",hidden:!Bt.value,children:Bt.value}),r(Zo,{}),r(gi,{}),r(bi,{}),r(rs,{})]})}De(()=>{let e=Fn(),t=e.level?e.title.replace(/\.$/,""):J.value?`${J.value} i\
s the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});vi();Bo();var zr=document.createElement("div");zr.id="app";document.body.append(zr);lo(r(Tc,
{}),zr);
=======
);`;function pa({rest:e}){M(()=>{ae().then(()=>H.value&&nc(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:P.
value?"":$n.value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",T("execute")&&r("button",{class:"\
link",onClick:()=>_t(ac),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(
oc,{tables:o.tables,selected:a}),a?r(sc,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(la,{table:a},a.
name)]})}var ce=y("");function Wr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var Tt=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function ic(){let e=H.value?.tables??[],t=I.value.filter(n=>n.id!==R.value&&n.api_addr);
return[Tt("Cluster","C"),Tt("Query","Q"),Tt("Data","D"),Tt("Statements","S"),Tt("Events","E"),Tt("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(ye(n))})),...T("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:Bn},{name:"Compact log\u2026",kind:"action",go:Hn}]:[],{name:"Toggle theme",kind:"action",go:Wr},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>ce.
value="shortcuts"}]}function ma(){return ce.value==="palette"?r(lc,{}):null}function lc(){let[e,t]=_(""),[n,o]=_(0),a=ic().filter(({name:l})=>l.toLowerCase().includes(
e.toLowerCase())).slice(0,9),s=l=>{ce.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,a.length))),
l.key==="Enter"&&(l.preventDefault(),s(a[n]))};return r(Te,{label:"Go to",class:"finder",onClose:()=>ce.value="",children:[r("input",{class:"find-field",placeholder:"\
Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found\
-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matche\
s",children:a.map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kb\
d",{children:l.keys})]}))})]})}var cc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or ac\
tion"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty e\
ditor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C",
"copy a cell"],["Esc","close a dialog, or leave the table"]];function fa(){return ce.value!=="shortcuts"?null:r(Te,{label:"Keyboard shortcuts",onClose:()=>ce.value=
"",children:[r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:cc.map(([e,t])=>r("\
div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),ce.value=""),children:r("button",{
class:"plain",autofocus:!0,children:"Close"})})]})}var uc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},dc=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function ha(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
ce.value=ce.value==="palette"?"":"palette";return}if(dc(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=uc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")ce.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Vr={cluster:Ks,query:Es,data:pa,statements:Rs,events:Ko,backup:ea},ga=y(location.hash.slice(1));addEventListener("hashchange",()=>ga.value=location.hash.slice(
1));function pc(){let[e="",...t]=ga.value.split("/");return{name:e in Vr?e:"cluster",rest:t.map(decodeURIComponent)}}function mc(){let e=P.value?"unreachable":L.
value&&!z.value?"no leader":"",t=e||(Be.value?"leader":ft.value?"read replica":"follower"),n=()=>[...I.value.filter(o=>o.id!==R.value&&o.api_addr).map(o=>({name:`\
Open ${o.id}'s console`,href:ye(o,location.hash)})),{name:`Version ${L.value?.build.version.replace(/^v/,"")}`,href:de("/licenses")},...Le.value.user?[{name:`Si\
gned in as ${Le.value.user}`,run:()=>{}}]:[]];return R.value?r(Oe,{label:`This console is served by ${R.value}, ${t}. Open another node's console`,class:`here ${e?
"bad":Be.value?"is-leader":""}`,actions:n,children:[r("b",{children:R.value})," ",r("i",{children:t})]}):null}function fc({name:e}){return r("header",{class:"to\
p",children:[r("a",{class:"brand",href:"#cluster",children:[r("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r(
"path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r(Ls,{})]}),r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(Vr).map(t=>r("a",{href:`\
#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),r(mc,{}),r("button",{class:"find",onClick:()=>ce.value="palette",children:[
"Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","aria-label":"Toggle theme",onClick:Wr,children:r("svg",{viewBox:"0 0 16 16","aria-hidde\
n":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function hc({name:e}){let t=Fn(Ue.value.
filter(n=>e!=="backup"||!Ur(n)));return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"status",children:[r("b",{children:t.title})," ",t.text,
t.showOtherConsoles&&r(Dr,{})]})}function gc(){let{name:e,rest:t}=pc(),n=Vr[e];return r(w,{children:[r("a",{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),
document.querySelector("main")?.focus()),children:"Skip to content"}),r(fc,{name:e}),r(hc,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("\
p",{class:"toast",role:"status",hidden:!It.value,children:It.value}),r(Xo,{}),r(ma,{}),r(fa,{}),r(ns,{})]})}Pe(()=>{let e=Fn(),t=e.level?e.title.replace(/\.$/,""):
z.value?`${z.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});ha();Lr();Uo();var Gr=document.createElement("div");Gr.id="app";document.
body.append(Gr);io(r(gc,{}),Gr);
>>>>>>> 0abf2cbf (wip)
