var P,eo,Qn,Be,zn,an,to,on,no,Yn,Jn,Ta,Lt=Symbol.for("pv"),ln={},cn=[],Ca=/^m(i|n|o|s|text|space)$/,ro=Array.isArray,Xn=cn.slice,Ze=Object.assign;function Xe(e){
e&&e.parentNode&&e.remove()}function oo(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Xn.call(arguments,2):n),Pt(e,i,o,a,null)}function Pt(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Lt,__v:a||++eo,__i:-1,__u:0};return!a&&P.vnode&&P.
vnode(s),s}function S(e){return e.children}function ft(e,t){this.props=e,this.context=t,this.__g=0}function et(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&et(e.__,e.__i+1)}function Xr(e){(8&e.__g||(e.__g|=8,Be.push(e),an++))&&zn==
P.debounceRendering||((zn=P.debounceRendering)||queueMicrotask)(so)}function so(){try{for(var e,t,n,o,a,s,i,l=1;Be.length;)if(P.__k&&P.__k(),Be.length>l&&Be.sort(
to),e=Be.shift(),l=Be.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=Ze({constructor:Lt},t)).__v=t.__v+1,P.vnode&&P.vnode(n),Zn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||et(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,co(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(an=Be.length)&&(zn||queueMicrotask)(so)}}function ao(e,t,n,o,a,s,i,l,c,p,u){var f,m,d,g,h,v,b,w=o.__k||cn;for(ro(
t)||(t=[t]),c=Ea(n,t,w,c,v=t.length),f=0;f<v;f++)(d=n.__k[f])!=null&&(m=~d.__i&&w[d.__i]||ln,d.__i=f,b=Zn(e,d,m,a,s,i,l,c,p,u),g=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&er(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||g,d)),h=h||g,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&b!==void 0?
c=b:g&&(c=g.nextSibling):c=io(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=h,c}function Ea(e,t,n,o,a){var s,i,l,c,p,u,f,m,d,g=n.length,h=g,v=0,
b=0,w=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=w[s]=Pt(null,i):ro(
i)?i=w[s]=Pt(S,{children:i}):i.constructor===Lt&&i.__b?i=w[s]=Pt(i.type,i.props,i.key,i.ref,i.__v):w[s]=i,c=s+v,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=$a(i,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?v--:p==c+1?v++:p!=c&&(p>c?v--:v++,b=1)):(~p||(a>g?v--:a<g&&v++),typeof i.type!="function"&&(i.__u|=4))):w[s]=
null;if(b){for(u=[],f=[],s=0;s<a;s++)if((i=w[s])&&16&i.__u){for(v=0,m=u.length;v<m;)u[d=v+m>>1]<i.__i?v=d+1:m=d;u[v]=i.__i,f[s]=v+1}for(v=u.length;s--;)f[s]&&(f[s]==
v?v--:w[s].__u|=4)}if(h)for(s=0;s<g;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=et(l)),tr(l,l));return o}function io(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=io(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=et(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function $a(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Zr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function rn(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Zr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Zr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=Jn[t]||(Jn[t]=Ra(t)),(e.__a||(e.__a={}))[t]=Yn,s=t!=(t=t.replace(no,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Ra(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[on]==null)t[on]=Yn++;else if(t[on]<this.__a[e])return;return n(P.event?P.event(t):t)}}}function Zn(e,t,n,o,a,s,i,l,c,p){var u,f,
m,d,g,h,v,b,w,y,R,O,ee,E,B,Ue,se,Me,T=t.type;if(t.constructor!==Lt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,f=s=[],u.nodeType==8?l=sn(u,s):s.push(
u),l=s[0]||l),(u=P.__b)&&u(t);e:if(typeof T=="function"){m=i.length;try{if(b=t.props,w=(u=T.prototype)&&u.render,y=(u=T.contextType)&&o[u.__c],R=u?y?y.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(w?t.__c=d=new T(b,R):(t.__c=d=new ft(b,R),d.constructor=T,d.render=La),y&&y.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),w&&(d.__s||(d.__s=d.state),T.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=Ze({},d.__s)),Ze(d.__s,T.getDerivedStateFromProps(b,d.
__s)))),g=d.props,h=d.state,d.__v=t,n.__c){if(b!==g&&w&&!T.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(b,R),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(b,d.__s,R)===!1){t.__v!=n.__v&&(d.props=b,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function($){$&&($.__=t)}),cn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=et(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
b,d.__s,R),w&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(g,h,v)})}else w&&!T.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
w&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=R,d.props=b,d.__P=e,d.__g&=-5,O=P.__r,ee=w?1:25;do d.__g&=-9,O&&O(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--ee);w&&(cn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=Ze({},o,d.getChildContext())),w&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(g,h)),E=u&&u.type===S&&u.key==null?u.props.children:u,b.__P&&(u=l,a=(e=b.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function($){$&&tr($,$)}),n.__k=null),l=n.__k&&et(n,0)),l=ao(e,E,t,n,o,a,s,i,l,c,p),b.__P&&(t.__e=null,l=u),t.__u&=-161,f&&f.some(Xe),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch($){if(i.length=m,t.__v=null,c||s)if($&&$.then){if(t.__u|=128|c,s){for(~(se=s.indexOf(l||void 0))||(se=s.length);(Me=s[se-1])&&Me.nodeType==
8;)se--;for(;se<s.length;se++)if(Me=s[se])if(s[se]=null,B){if(Me==Ue)break}else{if(Me.nodeType!=8)break;Me.data.startsWith("$s")&&(Ue=sn(B=Me))}}if(!B){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;B=l}(u=sn(B=t.__c.__z||(t.__c.__z=B)))?(t.__e=B,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Xe);else t.__e=n.__e;
t.__k||(t.__k=n.__k||[]),t.__k.some(function(W){W&&(W.__=t)}),$&&$.then||lo(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),P.__e($,t,n)}}else l=t.__e=Pa(n.__e,t,n,o,
a,s,i,c,p,e);return(u=P.diffed)&&u(t),l}function sn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.
startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function lo(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(lo))}function co(e,t,n){
for(var o=0;o<n.length;)er(n[o++],n[o++],n[o++]);P.__c&&P.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){P.__e(s,a.__v)}})}
function Pa(e,t,n,o,a,s,i,l,c,p){var u,f,m,d,g,h,v,b,w=n.props||ln,y=t.props,R=t.type;if(R=="svg"?a="http://www.w3.org/2000/svg":R=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((g=s[u])&&(R?g.localName==R:g.nodeType==3)){e=g,s[u]=null;break}}if(!e){if(b=
p.ownerDocument||document,!R)return b.createTextNode(y);e=b.createElementNS(a,R,y.is?y:p),l&&(P.__m&&P.__m(t,s),l=!1),s=null}if(R){if(p=R=="template"&&e.content||
e,s=R=="textarea"&&y.defaultValue!=null?null:s&&Xn.call(p.childNodes),!l&&s)for(w={},u=0;u<e.attributes.length;u++)w[(g=e.attributes[u]).name]=g.value;for(u in w)
g=w[u],u=="dangerouslySetInnerHTML"?m=g:u=="children"||u in y||u=="value"&&"defaultValue"in y||u=="checked"&&"defaultChecked"in y||rn(e,u,null,g,a);for(u in y)g=
y[u],u=="children"?d=g:u=="dangerouslySetInnerHTML"?f=g:u=="value"?h=g:u=="checked"?v=g:l&&typeof g!="function"||w[u]===g||rn(e,u,g,w[u],a);f?(l||m&&(f.__html==
m.__html||f.__html==e.innerHTML)||(e.innerHTML=f.__html),t.__k=[]):(m&&(e.textContent=""),(R=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&Ca.test(
R))&&(a="http://www.w3.org/1999/xhtml"),ao(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&et(n,0),l,c),s&&s.some(Xe)),l&&R!="textarea"||(u="value",R=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&(R!="progress"||h)||rn(e,u,h,w[u],a),u="checked",v!=null&&v!=e[u]&&rn(e,u,v,w[u],a))}else w===y||l&&e.data==y||(e.data=y);return e}function er(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){P.__e(a,n)}}function tr(e,t,n){
var o,a,s,i;if(P.unmount&&P.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||er(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
P.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&tr(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=sn(o,s=[]))&&
(o==e.__e&&s.some(Xe),Xe(a),Xe(o)),Xe(e.__e)),e.__e=e.__c=e.__=null}function La(e,t,n){return this.constructor(e,n)}function uo(e,t){var n,o,a,s;P.__&&P.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Pt(S,{children:[e]}),a=[],s=[],Zn(t,t.__k,o||ln,ln,t.namespaceURI,o?null:t.firstChild?Xn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),co(a,t.__k,s),t.__k.props.children=null}P={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw an=0,e}},eo=0,Qn=function(e){
return e!=null&&e.constructor===Lt},ft.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Ze({},this.state)),typeof e=="function"&&(e=
e(Ze({},n),this.props)),e&&(Ze(n,e),this.__v&&(t&&this.__k.push(t),Xr(this)))},ft.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Xr(
this))},ft.prototype.render=S,Be=[],an=0,to=function(e,t){return e.__v.__b-t.__v.__b},on=Symbol(),no=/(PointerCapture)$|Capture$/i,Yn=0,Jn={},Ta=0;var _o,ae,po,nr=Object.is,Mt=0,yo=[],un=[],z=P,mo=z.__r,fo=z.diffed,ho=z.__c,go=z.unmount;function dn(e){var t=_o++;z.__h&&z.__h(ae,t,Mt||e),Mt=0;var n=ae.__H||
(ae.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return Mt=1,Na(xo,e)}function Na(e,t,n){var o,a=dn(2);return a.t=e,a.__c||(a.__=[n?n(t):xo(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);nr(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=ae,ae.__f||(ae.__f=!0,ae.shouldComponentUpdate=(o=ae.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,nr(m.__[0],m.__N[0])||(u=!0))}),o){var f=o.call(this,
s,i,l);return p?f||u:f}return!p||u}))),a.__}function M(e,t){var n=dn(3);!z.__s&&or(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,ae.__H.__h.push(n))}function de(e,t){var n=dn(
4);!z.__s&&or(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,ae.__h.push(n))}function q(e){return Mt=5,ge(function(){return{current:e}},[])}function ge(e,t){var n=dn(7);return or(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function pn(e,t){return Mt=8,ge(function(){return e},t)}function wo(e){for(var t,n=[],o=function(){try{Nt(t)}catch(a){e?z.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=un.shift();)o();un=n}function Ma(){
var e;do for(wo(1);e=yo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Nt),t.__h.some(rr),t.__h=[]}catch(n){t.__h=[],z.__e(n,e.__v)}}while(un.length)}z.__k=wo,
z.__r=function(e){mo&&mo(e);var t=e.__c,n=t.__H;n&&(ae==t?t.__h=[]:(n.__h.some(Nt),n.__h.some(rr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),ae=t,_o=0},z.diffed=function(e){fo&&fo(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&vo(yo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),ae=null},
z.__c=function(e,t){t.some(function(n){try{n.__h.some(Nt),n.__h=n.__h.filter(function(o){return!o.__||rr(o)})}catch(o){n.__h=[function(){throw o}]}}),ho&&ho(e,t)},
z.unmount=function(e){go&&go(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,vo(un.push(a))}else Nt(a)}catch(s){t=s}}),o.__H=void 0,t&&z.__e(t,o.__v))};var bo=typeof requestAnimationFrame=="function";function Aa(e){
var t=function(){clearTimeout(n),bo&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=bo&&requestAnimationFrame(t)}function vo(e){e!=1&&po==z.requestAnimationFrame||
((po=z.requestAnimationFrame)||Aa)(Ma)}function Nt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function rr(e){e.__c=e.__()}function or(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!nr(n,e[o])})}function xo(e,t){return typeof t=="function"?t(e):t}var Da=Symbol.for("preact-signals");function gn(){if(Ae>1)Ae--;else{var e,t=!1;for((function(){var a=fn;for(fn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();Dt!==void 0;){var n=Dt;for(Dt=void 0,mn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&ko(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(mn=0,Ae--,t)throw e}}function ar(e){if(Ae>0)return e();sr=++Oa,Ae++;try{return e()}finally{gn()}}var At,I=void 0;function tt(e){
var t=I,n=At;I=void 0,At=void 0;try{return e()}finally{I=t,At=n}}var Dt=void 0,Ae=0,mn=0,Oa=0,sr=0,fn=void 0,hn=0;function So(e){if(I!==void 0){var t=e.n;if(t===
void 0||t.t!==I)return t={i:0,S:e,p:I.s,n:void 0,t:I,e:void 0,x:void 0,r:t},I.s!==void 0&&(I.s.n=t),I.s=t,e.n=t,32&I.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=I.s,t.n=void 0,I.s.n=t,I.s=t),t}}function K(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}K.prototype.brand=Da;K.prototype.h=function(){return!0};K.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:tt(function(){var o;(o=t.W)==null||o.call(t)}))};K.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&tt(function(){var a;(a=t.Z)==null||a.call(t)}))}};K.prototype.
subscribe=function(e){var t=this;return De(function(){var n=t.value;tt(function(){return e(n)})},{name:"sub"})};K.prototype.valueOf=function(){return this.value};
K.prototype.toString=function(){return this.value+""};K.prototype.toJSON=function(){return this.value};K.prototype.peek=function(){var e=this;return tt(function(){
return e.value})};Object.defineProperty(K.prototype,"value",{get:function(){var e=So(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(mn>100)throw new Error("Cycle detected");(function(n){Ae!==0&&mn===0&&n.l!==sr&&(n.l=sr,fn={S:n,v:n.v,i:n.i,o:fn})})(this),this.v=e,this.i++,hn++,Ae++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{gn()}}}});function x(e,t){return new K(e,t)}function ko(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function To(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function Co(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function nt(e,t){K.call(this,void 0,t),this.x=e,this.s=void 0,this.g=hn-1,this.f=4}nt.prototype=new K;nt.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===hn))return!0;if(this.g=hn,this.f|=1,this.i>0&&!ko(this))return this.f&=-2,!0;var e=I;try{To(this),I=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return I=e,Co(this),this.f&=-2,!0};nt.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}K.prototype.S.call(this,e)};nt.prototype.U=function(e){if(this.t!==void 0&&(K.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};nt.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(nt.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=So(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function be(e,t){return new nt(e,t)}function Eo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){Ae++;var n=I;
I=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,ir(e),o}finally{I=n,gn()}}}function ir(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,Eo(e)}function qa(e){
if(I!==this)throw new Error("Out-of-order effect");Co(this),I=e,this.f&=-2;try{8&this.f&&ir(this)}finally{gn()}}function ht(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,At&&At.push(this)}ht.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};ht.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,Eo(this),To(this),Ae++;var e=I;
return I=this,qa.bind(this,e)};ht.prototype.N=function(){2&this.f||(this.f|=2,this.u=Dt,Dt=this)};ht.prototype.d=function(){this.f|=8,1&this.f||ir(this)};ht.prototype.
dispose=function(){this.d()};function De(e,t){var n=new ht(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var $o,vn,bn,Ia=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Ro=[];De(function(){$o=this.N})();function gt(e,t){P[e]=t.bind(null,P[e]||function(){})}function Ot(e){if(bn){var t=bn;bn=void 0,t()}bn=e&&e.S()}function Po(e){
var t=this,n=e.data,o=Ba(n);o.name="ReactiveDom",o.value=n;var a=ge(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=be(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=be(function(){return!Array.isArray(p.value)&&!Qn(p.value)}),f=De(function(){if(this.N=Lo,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){f(),m.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}Po.displayName="ReactiveTextNode";Object.defineProperties(K.prototype,{constructor:{configurable:!0,value:oo(S,null).constructor},type:{configurable:!0,
value:Po},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});gt("__b",function(e,t){if(Ot(),
vn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof K&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
gt("__r",function(e,t){if(e(t),t.type!==S){Ot();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return De(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;Ia&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),vn=o,Ot(n)}});gt("__e",function(e,t,n,o){Ot(),vn=void 0,e(t,n,o)});gt("diffed",function(e,t){Ot(),vn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=Ua(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function Ua(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=x(n);return{o:function(i,l){s.value=i,
o=l},d:De(function(){this.N=Lo;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}gt("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});gt("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});ft.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Ba(e,t){return ge(function(){return x(e,t)},[])}var Ha=function(e){queueMicrotask(function(){queueMicrotask(e)})};function Fa(){ar(function(){for(var e;e=Ro.shift();)$o.call(e)})}function Lo(){Ro.push(this)===1&&(P.requestAnimationFrame||Ha)(Fa)}var He=x(null),Q=class extends Error{constructor(n,o){super(o);this.status=n}status},Ce=class extends Error{},Wa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},pe=e=>new URL(`..${e}`,location.href).href;function lr(){let e=He.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}var cr=(e,t)=>e>=200&&e<=299||e===507&&
!!t?.startsWith("application/json");async function te(e,t={}){let n;try{n=await fetch(pe(e),{...t,headers:{"x-quorlite-console":"1",...lr(),...t.headers},credentials:He.
value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.aborted?a:new Ce("The node is unreachable.")}if(cr(n.status,n.headers.get("content-type")))
return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new Ce(`The node is unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.
text().catch(()=>"")).trim();throw new Q(n.status,o||Wa[n.status]||`The node returned HTTP ${n.status}.`)}async function re(e,t){return(await te(e,t)).json()}async function*_n(e){
let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function yn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(pe(e))].join(" ")}function No(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*wn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var ur=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function Mo(e,t,n,o,a=""){let s=[];
for(let[p,u]of wn(n,`${o}_bucket`)){if(!p.includes(a))continue;let f=ur(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([f==="+Inf"?1/0:Number(f),m])}s.sort(
(p,u)=>p[0]-u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,
u]}return l}async function Ao(){let{step_s:e,samples:t}=await re("/quorlite/metrics"),n=Date.now()/1e3;return t.map((o,a)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
a)*e))}var bt=3,ve=300,Ka=5,Do=(e,t)=>[...wn(e,t)].reduce((n,[,o])=>n+o,0);function dr(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-Ka)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lockHeld:NaN,lockWaiters:NaN,commits:NaN,conflicts:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<
bt/2?[n,e.at(-3)]:[t,n],c=d=>{let g=l?Do(i,d)-Do(l,d):NaN;return g<0?NaN:g/(s(i)-s(l))},p=d=>o&&o!==t?Mo(d,o,t,"quorlite_write_duration_seconds")*1e3:NaN,u=t.get(
"quorlite_raft_is_leader")===1,f=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...wn(t,"quorlite_raft_follower_la\
g_entries")].filter(([,d])=>!Number.isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,
lockHeld:u?Math.min(1,c("quorlite_write_lock_held_seconds_total"))*100:NaN,lockWaiters:u?c("quorlite_write_lock_wait_seconds_total"):NaN,commits:c('quorlite_tra\
nsactions_total{outcome="committed"}'),conflicts:c('quorlite_transactions_total{outcome="conflict"}'),lag:u?Object.fromEntries(m.map(([d,g])=>[ur(d,"follower"),
g])):{"":f},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.get("process_residen\
t_memory_bytes")??NaN}}var ja=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],["reply","response"]];
function Oo(e,t){let n="quorlite_write_stage_duration_seconds";return ja.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??0)-(e.get(`${n}_${p}${s}`)??
0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var A=x(null),U=x([]),We=x([]),ot=x(null),mr=x(null),rt=x([]),Fe=x({user:null,permissions:["all"]}),Ee=x(!1),D=x(null),pr=new Map,L=be(()=>A.value?.store.node_id??
""),Y=be(()=>U.value.find(e=>e.leader&&e.reachable)?.id??A.value?.store.leader?.node_id??""),Ke=be(()=>L.value!==""&&Y.value===L.value),je=be(()=>U.value.some(e=>e.
id===L.value&&!e.voter&&!e.catching_up)),st=be(()=>A.value!==null&&Y.value===""&&D.value===null),xn=e=>We.value.some(t=>t.name===e),k=e=>Fe.value.permissions.some(
t=>t==="all"||t===e),Va=2e3,Ga=5e3,qt=be(()=>Math.max(A.value?.store.raft?.commit_index??0,...U.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function It(e){
if(e.leader&&e.reachable)return 0;let t=ot.value?.get(`quorlite_raft_follower_lag_entries{follower="${e.id}"}`),n=e.applied_index&&qt.value-e.applied_index;return e.
quarantine||Number.isNaN(t)?n:t??n}function za(e){let t=Date.now();U.value=e;for(let n of e){let o=It(n),a=(pr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&
pr.set(n.id,[...a,{at:t,behind:o}])}}function Sn(e){let t=pr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*
1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function Uo(){let[e,t,n]=await Promise.all([re("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof
Q&&o.status===503)return{nodes:[]};throw o}),re("/status"),re("/quorlite/problems?timeout=2s")]);We.value=n.problems,A.value=t,za(e.nodes)}var vt=[],Ja='quorlit\
e_write_stage_duration_seconds_count{stage="apply"}',Qa=60/bt+1;async function Ya(){let e=No(await(await te("/metrics")).text());e.set("at",Date.now()/1e3),ot.value=
e,rt.value=[...rt.value,Bo(e)].slice(-ve),mr.value=vt.find(t=>t.has(Ja))??null}function Bo(e){return vt.push(e),vt.length>Qa&&vt.shift(),dr(vt)}function Xa(e){vt.
length=0;let t=Array.from({length:Math.min(ve,e)},()=>dr([]));rt.value=[...rt.value,...t].slice(-ve)}function qo(e,t,n=()=>{}){let o=0,a=Date.now(),s=async()=>{
let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),D.value=null}catch(p){p instanceof Ce&&(D.value??=Date.now()),p instanceof Q&&p.status===
401&&(Ee.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||Ee.value)&&(o=setTimeout(s,D.value?Math.min(e,Va):e))},l=()=>{clearTimeout(o),!document.hidden&&
!Ee.value&&s()};document.addEventListener("visibilitychange",l),Ee.subscribe(()=>tt(l))}var Ho=()=>Uo().catch(()=>{});async function Io(){Fe.value=await re("/qu\
orlite/me").catch(e=>(e instanceof Q&&e.status===401&&(He.value=null),Fe.value)),Ee.value=!k("status")}async function Fo(){await Io(),Ee.value||(rt.value=(await Ao().
catch(()=>[])).map(Bo)),qo(Ga,Uo),qo(bt*1e3,Ya,Xa),He.subscribe(e=>{e&&Io()})}var Za=new Intl.NumberFormat("en-US"),C=e=>Za.format(Math.round(e)),N=(e,t,n=`${t}s`)=>`${C(e)} ${e===1?t:n}`;function _t(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:j(e)}function j(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Wo=["B","kB","MB","GB","TB"];function X(e){let t=0;for(;e>=1e3&&t<Wo.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Wo[t]}`}var Ko=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),Ut=e=>String(e).padStart(2,"0");function at(e){let t=new Date(
e),n=`${Ut(t.getHours())}:${Ut(t.getMinutes())}`,o=`${t.getFullYear()}-${Ut(t.getMonth()+1)}-${Ut(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var oe=e=>`${at(e)}:${Ut(new Date(e).getSeconds())}`;function _e(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var ei=Symbol.for("pv"),ti=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:ei,__v:--ti,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),P.vnode&&P.vnode(p),p}var fr="timeout=5s";function kn(e,t){let[n,o]=_({data:null,error:""}),[a,s]=_(0);return M(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await re(`${e}\
&${fr}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:f})=>({data:f,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function Tn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(S,{children:[t&&!D.value&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",
title:n.map(o=>o.error).join(`
`),children:[_e(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Cn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var jo="Recent events",ni=5e3;function ri({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:oe(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function oi(){let[e,t]=_(""),n=kn("/quorlite/events?lim\
it=1000",ni),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:jo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(Tn,{activity:n}),n.data?r(ri,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Vo(){return k("status")?r(oi,{}):r(Cn,{title:jo,permission:"status"})}var me=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Go=34,si=92,ai=91,ii=93,zo=123,li=125,ci=3,Jo=4,ui=5,
En=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===si?this.#i=!0:i===Go&&(this.#a=!1);continue}if(i===Go)this.#a=
!0;else if(i===ai||i===zo)this.#r++,this.#r===ci&&i===zo&&this.#o++,this.#r===ui&&!this.#e&&(a(s),this.#l());else if(i===ii||i===li){if(this.#r--,!this.#e)continue;
if(this.#r===Jo)a(s+1),o=this.#n.length;else if(this.#r<Jo){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,fi(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},di=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,pi=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function mi(e){return pi(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function fi(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(di,mi):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new me(i.real):BigInt(i.integer)}return n}var Bt="stored_values&lossy_text",Yo=["weak","linearizable","strong","none"];function Qo(e){return e instanceof me?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function it(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${Qo(c)}`),i=[...o.map(Qo),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Ve=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),hi={"content-type":"application/json"};async function Oe(e,t,n,o={}){let a=await te(e,{method:"POST",body:it(t),...o,
headers:{...hi,...o.headers}}),s=new En(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:f}=await l.read();if(u)break;if(!s.push(i.
decode(f,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var lt=x(!0),ct=()=>({sql:`PRAGMA fore\
ign_keys=${lt.value?"ON":"OFF"}`});async function qe(e,t,n,o){let a=await Oe(e,[ct(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function ut(e,t="",n){let o=e.map(()=>[]),a=await Oe(`/db/query?${Bt}&skip_statistics${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.
results.find(i=>i.error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var H=x(null),$n=x(""),gi=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_for\
eign_key_list(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN\
 pragma_index_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
J=e=>e==null?"":String(e);function bi([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:J(i),type:J(l),withoutRowid:c===1,sql:J(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,f,m]of t?.rows??[]){if(m===1)continue;let d={name:J(l),type:J(c).toLowerCase(),notNull:p===
1,key:Number(f),generated:m!==0};s.get(J(i))?.columns.push({...d,default:u===null?null:J(u)})}for(let[i,l,c,p,u,f]of n?.rows??[]){let m=s.get(J(i))?.foreignKeys??
[],d=m.find(g=>g.id===l)??{id:Number(l),from:[],table:J(p),to:[],onDelete:J(f)};m.includes(d)||m.push(d),d.from.push(J(c)),u!==null&&d.to.push(J(u))}for(let[i,l,
c,p,u]of o?.rows??[]){let f=s.get(J(i))?.indexes??[],m=f.find(d=>d.name===l)??{name:J(l),unique:c===1,isExplicit:p==="c",columns:[]};f.includes(m)||f.push(m),m.
columns.push(u===null?"(expression)":J(u))}for(let[i,l,c]of a?.rows??[])s.get(J(i))?.triggers.push({name:J(l),sql:J(c)});for(let i of s.values())for(let l of i.
foreignKeys)l.to.length===0&&(l.to=hr(s.get(l.table)));return{tables:[...s.values()]}}var hr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(
t=>t.name);async function ie(e="weak"){try{H.value=bi(await ut(gi,`&level=${e}`)),$n.value=""}catch(t){if(e!=="none")return ie("none");$n.value=t.message}}var Xo=e=>[
"CREATE","DROP","ALTER"].includes(e);var yt=x(null),Zo=0;function Z(e,t="status"){yt.value={text:e,role:t},clearTimeout(Zo),Zo=setTimeout(()=>yt.value=null,4e3)}async function V(e,t="Copied."){if(navigator.
clipboard)await navigator.clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).
append(n),n.select(),document.execCommand("copy"),n.remove()}Z(t)}function es(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),
o.download=t,o.click(),setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var G=x(null);function $e(e){let t=q(null);return de(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function ts(){let e=G.value;return e&&r(vi,{options:e},e.title)}function vi({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>G.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),G.value===e&&o()}catch(l){let c=l instanceof Q&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r($e,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>V(
yn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(_i,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function _i({permission:e}){let[t,n]=_(He.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(He.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Rn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:lt.value,disabled:e,onChange:t=>lt.value=t.currentTarget.checked})," ","Foreign keys"]})}var Pn=()=>lt.value?["Foreign keys a\
re enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];function wt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new me(yi(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var yi=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function ns(e){let t=wt(e);return t===null?"NULL":t instanceof
me?"number":t instanceof Uint8Array?"blob":"text"}var gr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function rs(e,t){let n=gr(e).map(a=>wt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var wi=300,Ht=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),ye=e=>e===null?"":e instanceof Uint8Array?`x'${Ht(e)}'`:String(e);function Re(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ht(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,wi).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function Ge(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:ye(e)}var os=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Pe=e=>typeof e=="number"||typeof e=="bigint"||e instanceof me,ne=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!xi.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,xi=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var Ft=x(null);function Ie(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Ft.value=Ft.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var Ln=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function ss(){let e=q(null),t=Ft.value;if(M(()=>{let s=()=>Ft.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),M(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Ft.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var ze=26,as=3,Si=100,vr=360,ki=64,Ti=15e6,Ci=0,br=document.createElement("canvas").getContext("2d");function Ei(e){return br?(br.font="600 12px system-ui, sans\
-serif",Math.ceil(br.measureText(e).width)+28):vr}var Nn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++Ci}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(Ti,t*ze)}px`,this.#o&&this.#o.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(Si,this.#e),s=Array.from({length:a},(g,h)=>h);this.#c=t.map((g,h)=>{let v=s.map(b=>n(b,h)).filter(b=>b!==null);return this.options.numeric?.[h]??(v.length>
0&&v.every(Pe))});let i=t.map(g=>Math.min(vr,Ei(this.options.sortable?`${g} \u2193`:g)));this.#l=i.map((g,h)=>{let v=Math.max(...s.map(b=>Re(n(b,h)).length),4);
return Math.round(Math.min(vr,Math.max(56,g,v*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((g,h)=>g+h,l)-c,u=Math.min(c,Math.max(ki,i.at(-1)??
0)),f=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(g=>`${g}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${f}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+f}px`),this.#m()}#m(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*ze}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=C(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let f=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${f===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let g=f===null?void 0:s?.(l,u);if(g){
let h=document.createElement("a");h.href=g,h.tabIndex=-1,h.textContent=Re(f),m.append(h)}else m.textContent=Re(f);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/ze)-as),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/ze)+2*as);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*ze,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+ze>this.element.scrollTop+s-a&&(this.element.scrollTop=o+ze-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#m(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:Pe(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/ze)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
V(ye(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Mn(e){let t=q(null),n=q(null);return de(()=>{let o=new Nn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),de(()=>n.current?.setRowCount(e.rows),[e.rows]),de(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var $i=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,Ri=e=>e>=1e9&&e<4e9;function _r(e){if(Pe(e))return[Number(
e),Number(e)/1e3].find(Ri)??NaN;let t=typeof e=="string"&&$i.exec(e);if(!t)return NaN;let[,n,o="01",a="00",s="00",i="Z"]=t;return Date.parse(`${n}-${o}T${a}:${s}${i}`)/
1e3}function is(e,t,n){let o=[];for(let a of e){let[s,i]=[a[t]??null,a[n]??null];if(s===null)continue;let l=_r(s);if(Number.isNaN(l))return null;o.push({time:l,
value:Pe(i)&&Number.isFinite(Number(i))?Number(i):null})}return o.sort((a,s)=>a.time-s.time),o[0]?.time===o.at(-1)?.time?null:[o.map(a=>a.time),o.map(a=>a.value)]}var yr=40,Pi=100;function ls({result:e}){let{columns:t,rows:n,count:o}=e,[a,s]=_(null),[i,l]=_(null),c=t.map((b,w)=>n.slice(0,Pi).map(y=>y[w]??null).filter(y=>y!==
null)),p=c.map(b=>n.length>0&&b.every(Pe)),u=c.map(b=>b.length>0&&b.every(w=>!Number.isNaN(_r(w)))),f=p.findLastIndex((b,w)=>b&&!u[w]),m=a??(f>=0?f:p.lastIndexOf(
!0)),d=u.findIndex((b,w)=>b&&w!==m),g=i??(d>=0?d:Math.max(0,p.indexOf(!1))),h=ge(()=>g===m?null:is(n,g,m),[n,o,g,m]);if(m<0)return r("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let v=(b,w,y,R)=>r("label",{class:"pick",children:[b," ",r("select",{value:w,onChange:O=>y(Number(O.currentTarget.
value)),children:t.map((O,ee)=>R(ee)&&r("option",{value:ee,children:O}))})]});return r("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-lab\
el":"Chart",children:[r("p",{children:[v("Values",m,s,b=>p[b]===!0)," ",v("Labels",g,l,()=>!0),h&&r("span",{class:"soft",children:[" ","Showing ",N(h[0].length,
"row"),". Drag to zoom, and double-click to reset."]}),!h&&n.length>yr&&r("span",{class:"soft",children:[" Showing the first ",yr," rows."]})]}),h?r(Li,{name:t[m]??
"",series:h}):r(Ni,{rows:n.slice(0,yr),labels:g,values:m})]})}function Li({name:e,series:t}){let n=q(null),[o,a]=_(null),[s,i]=_("");return M(()=>{import("./plot.js").
then(a,()=>i("Could not load the chart. Reload the page."))},[]),M(()=>n.current?o?.mountPlot(n.current,e,t):void 0,[o,e,t]),s?r("p",{role:"alert",children:s}):
r("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function Ni({rows:e,labels:t,values:n}){let o=s=>Math.abs(Number(s[n]??0)),a=Math.max(...e.
map(o),Number.MIN_VALUE);return r("div",{class:"bars",children:e.map(s=>r("div",{children:[r("span",{title:Re(s[t]??null),children:Re(s[t]??null)}),r("i",{style:{
width:`${o(s)/a*55}%`}}),r("b",{children:Re(s[n]??null)})]}))})}var cs=1e4,us=e=>`"${e.replaceAll('"','""')}"`,ds=e=>/^ |[",\r\n]/.test(e)?us(e):e,Mi=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/;
function Ai(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ht(e)}`:typeof e!="string"?String(e):Mi.test(e)?us(e):ds(e)}function Di(e){return e instanceof
Uint8Array?`{"$blob":"${Ht(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ps={csv:e=>`${e.map(ds).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ms(e,t,n,o){return e==="csv"?`${n.map(a=>Ai(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Re(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${Di(a)}`).join()}}`}var fs=e=>e==="json"?`
]
`:"";function hs(e,t,n){return ps[e](t)+n.map((o,a)=>ms(e,t,o,a===0)).join("")+fs(e)}var Oi={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function wr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=cs)o.push(i.slice(l,l+cs).map(c=>ms(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){Z("F\
etching all rows\u2026");let i=await Oe(`/db/query?${Bt}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return Z(
`Download failed: ${l}`)}else s(t.rows);es([ps[e](n),...o,fs(e)],`result.${e}`,Oi[e]),Z(`${N(a,"row")} saved.`)}var qi=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*bs(e){for(let t of e.matchAll(qi)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var Ii=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),Ui=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),we=e=>Ii.has(e.verb);function Le(e){let t=[],n=[];for(let o of bs(e))o.kind!=="end"||Bi(n)?n.push(o):(n.length&&t.push(gs(
e,n)),n=[]);return n.length&&t.push(gs(e,n)),t}function Bi(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function gs(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:Hi(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function Hi(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&Ui.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function vs(e){if(e.verb!=="DROP")return;let t=[...bs(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function xr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var Fi=1e5,Wi=64*1024*1024,_s=1e3,Ki=5,jt=x([]),fe=x(null),le=x(null),F=x(null),dt="failed",xt="new";addEventListener("pagehide",()=>{F.value&&te("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":F.value},keepalive:!0}).catch(()=>{}),F.value=null});function Vt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${Bt}&timings`}var Wt=[];function Gt(){jt.value=Wt.map(e=>({
...e}))}function ys(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function Sr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?Fi-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,f)=>u+f.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Gt()})),!n||l.length<=p&&o<Wi}}var ws=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),An=({verb:e,words:t})=>ws(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function kr(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=ws(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Gt()}function Kt(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Gt()}async function xs(e,t,n){let o=`/db/query${Vt(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(An(e.part)?qe:Oe)(o,[e.statement],Sr([e],s,!0),{signal:n});return le.value=null,kr([e],i,s)}catch(i){
if(!(i instanceof Q&&i.status===503&&a<Ki)||n.aborted)return a>1&&(le.value=null),Kt([e],i,n);le.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},
await new Promise(c=>setTimeout(c,_s))}}}async function Ss(e,t,n,o){let a=performance.now(),s=()=>{Cs(async i=>Ss(e,t,n,i))};try{let i=e.map(m=>m.statement),c=`${e.
some(m=>we(m.part)||/\breturning\b/i.test(m.part.sql))?"/db/request":"/db/execute"}${Vt(t)}`,u=await(e.some(m=>An(m.part))?qe:Oe)(c,i,Sr(e,a,!1),{signal:o,headers:{
"idempotency-key":n}});kr(e,u,a);let f=e.some(m=>m.error);u.code==="outcome_unknown"?le.value={text:"The outcome of this write is unknown. It is safe to retry: \
the write will not be applied twice.",retry:s}:f&&e.length>1&&(le.value={text:"All statements were rolled back."}),!f&&e.some(m=>Xo(m.part.verb))&&ie()}catch(i){
Kt(e,i,o),i instanceof Q&&i.status===503?le.value={text:"Nothing was written.",retry:s}:(i instanceof Ce||o.aborted)&&(le.value={text:"The outcome of this write\
 is unknown. It is safe to retry: the write will not be applied twice.",retry:s})}}var ji=["COMMIT","END","ROLLBACK"],Tr=e=>ji.includes(e.verb)&&!e.words.has("t\
o");function Vi(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>Tr(n.part))}
async function Gi(e){let t=await Oe("/db/request",[ct()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}async function ks(e,t,n,o,a){let s=F.value?F.value===dt&&e.verb==="BEGIN":["BEGIN","SAV\
EPOINT"].includes(e.verb);if(F.value===dt){if(xt="new",!s&&!Tr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
if(!s){if(F.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has alre\
ady failed")}}s&&(F.value=dt),xt==="new"&&(xt=await Gi(a));let i={"x-quorlite-session":xt};!s&&F.value&&(i["x-quorlite-transaction"]=F.value);let l=await Oe(`/d\
b/request${n}`,[t],o,{signal:a,headers:i});return l.session&&l.code!=="outcome_unknown"&&(xt=l.session,F.value=l.transaction??(s?dt:null)),l}async function zi(e,t,n){
F.value||(xt="new");for(let[o,a]of e.entries()){let s=performance.now();try{kr([a],await ks(a.part,a.statement,Vt(t),Sr([a],s,!1),n),s)}catch(i){let l=i instanceof
Q&&i.status===409||n.aborted,c=Tr(a.part);l&&F.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(F.value=c?null:dt),Kt([a],i instanceof Q&&i.status===409?new Error(
JSON.parse(i.message).error):i,n)}if(a.error)return Kt(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function Cr(e){try{let{error:t}=await ks(
{verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(t);le.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){
let n=t instanceof Q&&t.status===409;n&&(F.value=null),le.value={text:n?JSON.parse(t.message).error:t.message}}}var pt=x(null);function Dn(){pt.value?.abort(),pt.
value=null}async function Ts(e){let t=new AbortController,{signal:n}=t;for(pt.value=t;!n.aborted&&Wt[0];){let{part:o,statement:a}=Wt[0];try{let s=await te(`/db/\
subscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},body:it([a]),signal:n});for await(let i of _n(s)){let{error:l}=JSON.parse(
i);if(l)throw new Q(200,l);let c=ys(o,a,e.level);if(await xs(c,e,n),n.aborted)return;Wt=[c],Gt()}}catch(s){if(n.aborted)return;if(s instanceof Q&&s.status!==503)
return le.value={text:`Could not watch this query: ${s.message}`},Dn()}await new Promise(s=>setTimeout(s,_s))}}async function Cs(e){Dn(),fe.value?.abort();let t=new AbortController;
fe.value=t,le.value=null;try{await e(t.signal)}finally{fe.value===t&&(fe.value=null)}}function Es(e,t){let n=e.map(({part:o,statement:a})=>ys(o,a,t.level));return Wt=
n,Gt(),Cs(async o=>{if(F.value||Vi(n))return zi(n,t,o);if(n.some(a=>!we(a.part)))return Ss(n,t,Ve(),o);for(let a of n)o.aborted?Kt([a],null,o):await xs(a,t,o)})}
function $s(e,t,n){if(!we(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the lea\
der":t||"this node";return`read on ${a}${a===n&&(o||Ke.value)?", the leader,":""} at level ${e.level}`}var Ji=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function Qi(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${N(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${N(e.count,"row")}`}function Rs({settings:e}){let[t,n]=_(0),[o,
a]=_("rows"),s=jt.value,i=s[0]?.rows;M(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");M(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:Qi(p)})]})),r("span",{class:"grow"}),we(c.part)&&s.length===1&&!F.value&&
(c.state==="done"||pt.value)&&r("button",{"aria-pressed":pt.value!==null,title:"Refresh the result whenever it changes",onClick:()=>pt.value?Dn():void Ts(e),children:"\
Watch"}),we(c.part)&&Ji.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(Yi,{}),r(Xi,{result:c,view:we(c.part)?o:"rows"}),r(Zi,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:fe.value?"Running\u2026":"Run a statement to see its results here."})}function Yi(){
let e=le.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Xi({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r($r,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${N(e.affected,"row")} changed${e.index?` at log \
index ${C(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(ls,{result:e},e.columns.
join());let a={columns:e.columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(ye(e.rows[s]?.[i]??null))};return r(
S,{children:[r(Mn,{source:e.rows,rows:e.count,options:a}),n!==null&&r($e,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),
r("form",{onSubmit:s=>{s.preventDefault(),o(null)},children:[r("button",{type:"button",class:"plain",onClick:()=>V(n),children:"Copy"}),r("button",{class:"plain",
autofocus:!0,children:"Close"})]})]})]})}function Er({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"full index scan":"full tabl\
e scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function $r({statement:e}){let[
t,n]=_(null);M(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};ut([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??[]).map(([c,p,
,u])=>{let f=(i.get(p)??-1)+1;return i.set(c,f),{depth:f,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=ge(()=>Array.isArray(t)&&t.some(a=>Er(a)==="full t\
able scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"result-body",children:r(
"p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"plan",children:t.
map(a=>r("li",{class:Er(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:Er(a)})]}))}),
t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every row of the ta\
ble. An index on the columns in the WHERE clause may avoid this."})]})}function Zi({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=we(e.part)?`/db/quer\
y${Vt(t)}`:"/db/request",i={type:"application/json",body:it(An(e.part)?[ct(),e.statement]:[e.statement])},l=c=>()=>V(hs(c,n,o),`${N(o.length,"row")} copied.`);return r(
"div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${N(e.count,"row")} i\
n `,_t(e.seconds)]}),r("span",{children:a==="failed"?"":$s(e,L.value,Y.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Download to get all r\
ows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(S,{children:[r(Ie,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"C\
opy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ie,{label:"Download all rows",actions:()=>[{name:"Download CS\
V",run:()=>{wr("csv",e)}},{name:"Download JSON",run:()=>{wr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>V(yn(s,i),"Copied as a curl comm\
and."),children:"Copy as curl"})]})}var el=100;function Rr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var qn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),he=x(
Rr("query.text","")),Jt=x(0),zt=x({}),Qe=x(Rr("query.history",[])),Je=x({level:"weak",freshness:"",strict:!1,...Rr("query.settings",{})}),ce=null;function kt(e){
he.value=e,ce?.setText(e),location.hash="query"}function In(){let e=ce?.selection();if(e&&e.from!==e.to){let n=he.value.slice(0,e.from).split(`
`).length-1;return Le(he.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=xr(Le(he.value),Jt.value);return t?[t]:[]}function St(e){if(ce?.closeCompletion(),
e.length===0||D.value)return!0;let t=[...new Set(e.flatMap(o=>vs(o)??[]))];if(t.length===0)return Ps(e),!0;let n=t.length===1?"table":"tables";return G.value={title:`\
Drop ${n} ${_e(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...Pn(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>Ps(e)},!0}function Ps(e){ce?.markErrorLine(0);let t=he.value.trim();Qe.value=[t,
...Qe.value.filter(o=>o!==t)].slice(0,el),qn("query.history",Qe.value);let n=e.map(o=>({part:o,statement:rs(o,zt.value)}));Es(n,Je.value).then(()=>ce?.markErrorLine(
jt.value.find(o=>o.state==="failed")?.part.line??0))}function tl(){let e=he.value,t=e===""?0:Qe.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Qe.value[t];return n===void 0||e!==""&&Jt.value!==e.length?!1:(ce?.setText(n),!0)}function nl(){let e=q(null),[t,n]=_("");M(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(ce=s(e.current,{text:he.value,statements:Le,onChange:(i,l)=>{he.value=i,Jt.value=l,qn("query.text",i)},keys:{"Mod-Enter":()=>St(
In()),"Mod-Shift-Enter":()=>St(Le(he.value)),ArrowUp:tl}}),Jt.value=0,o(),ce.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,ce?.destroy(),
ce=null}},[]);let o=()=>ce?.setSchema(Object.fromEntries((H.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return M(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function rl(){let e=H.value?.tables??[],t=new Set(Le(he.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(S,{children:(n.length?n:e).map(
o=>r(S,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function ol(){if(Qe.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{Qe.value=[],qn("query.history",[])};return r(S,{children:[r("ul",{class:"history",children:Qe.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>{ce?.setText(t),ce?.focus()},children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Qt=x([]);function On(){document.hidden||D.value||!k("leader-ops")||re("/quorlite/queries").then(({queries:e})=>Qt.value=
e,()=>{})}function sl(){if(!k("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Qt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>te(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(On,On);return r("\
ul",{class:"reads",children:Qt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[j(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var Ls={Tables:rl,History:ol,Running:sl};function al(){let[
e,t]=_("Tables");M(()=>{On();let o=setInterval(On,3e3);return()=>clearInterval(o)},[]);let n=Ls[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(Ls).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Qt.value.length>
0&&r("em",{children:Qt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function il({parts:e}){let t=[
...new Set(e.flatMap(gr))];return r(S,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:zt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>zt.value={...zt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&St(In())}),
r("span",{class:"faint",children:ns(zt.value[n]??"")})]}))})}function ll(){let e=Je.value,t=n=>{Je.value={...e,...n},qn("query.settings",Je.value)};return r(S,{
children:[e.level==="none"&&r(S,{children:[r("label",{class:"pick",children:["Freshness"," ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t(
{freshness:n.currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.
currentTarget.checked})})," ","strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.
value}),children:Yo.map(n=>r("option",{children:n}))})]})]})}function cl(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),St(
e.shiftKey?Le(he.value):In()))}function Ns(){M(()=>{ie()},[]);let e=Le(he.value),t=xr(e,Jt.value),n=st.value&&t!==void 0&&!we(t),o=k("execute");return r("sectio\
n",{class:"page query",onKeyDown:cl,children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(nl,{}),r(al,{})]}),r("div",{class:"\
run",children:[fe.value?r("button",{class:"main",onClick:()=>fe.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||D.value!==null,onClick:()=>St(
In()),children:["Run ",r("kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:fe.value!==null||st.value||D.value!==null,onClick:()=>St(
e),children:"Run all"}),F.value&&r(S,{children:[r("span",{children:F.value===dt?"The transaction failed. None of its changes were committed.":"A transaction is \
open."}),r("button",{disabled:fe.value!==null,onClick:()=>Cr("COMMIT"),children:"Commit"}),r("button",{disabled:fe.value!==null,onClick:()=>Cr("ROLLBACK"),children:"\
Roll back"})]}),r(il,{parts:t?[t]:[]}),n&&!xn("no_leader")&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),st.value&&!n&&
Je.value.level!=="none"&&r("button",{onClick:()=>Je.value={...Je.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"\
soft",children:[Fe.value.user?`${Fe.value.user} has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Rn,{disabled:F.value!==null}),r(ll,{})]}),r(Rs,
{settings:Je.value})]})}var Nr="/quorlite/statements",Ms="Statement statistics",Pr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:_t(e),Lr=[{field:"calls",label:"Calls",format:C},{field:"\
total_time",label:"Total time",format:Pr},{field:"mean_time",label:"Mean",format:Pr},{field:"max_time",label:"Max",format:Pr},{field:"rows",label:"Rows",format:C},
{field:"errors",label:"Errors",format:C},{field:"full_scans",label:"Full scans",format:C}];function ul(e){G.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Nr},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await re(`${Nr}?${fr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${_e(n)} did not respond. The statistics of the other nodes were reset.`)}}}function dl({statement:{sql:e,has_plan:t}}){let n=ge(()=>({sql:e,values:Le(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?k("query")?r($r,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>kt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>V(e),children:"Copy"})]})]})}function pl({statements:e,sort:t,onSort:n}){
let[o,a]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Lr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(S,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Lr.map(({field:i,label:l,format:c})=>r("td",{class:`num ${s[i]===0?"faint":i}`,"data-label":l,children:c(s[i])}))]}),s.id===
o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+Lr.length,children:r(dl,{statement:s})})})]},s.id))})]})})}function ml(){let[e,t]=_("total_time"),[n,o]=_(
""),a=kn(`${Nr}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r(
"div",{children:[r("h1",{children:Ms}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query pla\
n."})]})}),r("div",{class:"toolbar",children:[U.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),
children:[r("option",{value:"",children:"All nodes"}),U.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"\
plain",onClick:a.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>ul(a.reload),children:"Reset\u2026"})]}),r(Tn,{activity:a}),!s&&!a.error&&r("\
p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(S,{children:[r(pl,
{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,N(s.count,"statement"),
".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function As(){return k("leader-ops")?r(ml,{}):r(Cn,{title:Ms,
permission:"leader-ops"})}var fl=5e3,Ds=x(null);async function Mr(){try{Ds.value=(await te("/version")).headers.get("x-quorlite-cluster-name")}catch{setTimeout(Mr,fl)}}function Os(){return r(
"span",{class:"cluster-name",children:Ds.value??"Quorlite"})}var Ar=1e3,hl=["zero","one","two","three","four"],gl=e=>e.voter||e.catching_up===!0;function Un(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var bl={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function qs(e){let t=[bl[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${X(e.done_bytes)} of ${X(
e.total_bytes)}`:e.done_bytes>0&&X(e.done_bytes),o=e.seconds_left&&`about ${j(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function Is(e){return vl(e)??_l(e)??Dr(e.problems)??xl(e)}function vl({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${at(e)}.\
 Showing the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}
function _l({isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Dr(e){
let t=[];for(let a of e){let s=t.find(([{name:i,remedy:l}])=>i===a.name&&l===a.remedy);s?s.push(a):t.push([a])}let[n,...o]=t.map(yl);return n&&{...n,otherProblems:o}}
function yl(e){let[{severity:t,summary:n,description:o,remedy:a}]=e,s=_e([...new Set(e.map(c=>c.node))].sort()),l=e.every(c=>c.description===o)?o:e.map(c=>`${c.
description} (${c.node})`).join("; ");return{level:t==="critical"?"critical":"warn",title:`${s}: ${n}.`,text:`Details: ${l}. Remedy: ${a}.`}}function wl(e){let t=Math.
floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster can tolerate ${hl[t]??t} voter ${t===1?"failure":"fail\
ures"}.`}function xl(e){let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let o=t.filter(gl),s=t.filter(l=>l.catching_up||(e.lagOf(
l)??0)>Ar).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${j(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the \
only voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===
2?"both":`all ${o.length}`} voters are up.`,text:[wl(t),...s].join(" ")}}var Us="application/json";function Yt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await te(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
Z(t),await Ho()};G.value={...e,run:i}}function Bs({id:e}){Yt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Us,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function Sl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=U.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Hs(e){
let{id:t}=e;Yt({title:`Remove ${t} from the cluster?`,lines:[Sl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Us,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Bn(){Yt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function Hn(){Yt({title:`Compact the log on ${L.value}?`,lines:[`${L.value} truncates its log up to index ${C(qt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download the whole database.","This does not create a backup. Nodes also compact their logs \
automatically."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Compact log",kind:"main",permission:"snapshot"},`Compacted the log on ${L.value}.`)}function Fs(){
Yt({title:`Resync ${L.value}?`,lines:[`${L.value} stops serving requests until it has downloaded the database from ${Y.value}.`,"Use this if you know that this \
node's data is corrupt or has diverged."],request:{method:"POST",path:"/quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${L.value} is \
resyncing.`)}var kl=5.2,Or=10,Xt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Or))/kl).toFixed(4)})`,xe=(e,t="")=>`${e.api_addr??""}/console/${t}`,Tl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Cl(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function El({member:e,lag:t}){let n=Cl(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Or&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Xt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Xt(t??0)}})]})}function $l({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(S,{children:"leader"}):e.id===L.value&&A.value?.store.raft?.state==="Candidate"?r(S,{children:"candi\
date"}):r(S,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function Rl(e){let t=e.
reachable&&e.id!==L.value?[{name:"Open console",href:xe(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&Y.value&&k("leader-ops");return[...t,...n?[{name:"\
Make leader\u2026",run:()=>Bs(e)}]:[],...e.id===L.value&&Y.value&&k("snapshot")?[{name:"Compact log\u2026",run:Hn}]:[],...e.id===L.value&&!e.leader&&k("load")?[
{name:"Resync\u2026",red:!0,run:Fs}]:[],...k("remove")&&Y.value?[{name:"Remove\u2026",red:!0,run:()=>Hs(e)}]:[]]}function Pl({member:e,gridRow:t}){let n=It(e),o=(n??
0)>Ar,a=n!==void 0&&e.reachable&&!e.quarantine&&!D.value,s=o?Sn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=D.value?[]:Rl(e);return r("div",{
class:`node ${i} ${(n??0)>Or?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===L.value&&r("span",{class:"\
faint",children:" this node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r($l,{member:e})}),r("span",{class:"address",role:"cell",children:e.
api_addr?r("a",{href:xe(e),children:Tl(e)}):r("span",{class:"faint",children:"\u2013"})}),r(El,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[
s!==void 0&&r("span",{class:"soft",children:[j(s)," left"]}),(n??0)>=100?C(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"\
cell",class:"time num",children:e.id!==L.value&&e.time!==void 0?_t(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),r("span",{role:"cell",class:"more-cell",children:l.length>0&&r(Ie,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:r(Ln,{})})})]})}
var Ll=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Ws(){let e=A.value?.store.raft?.purged_index??0,t=qt.value-e,n=e>0&&t>2e4;return r("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r(
"span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[r("s\
pan",{class:"title",children:"Entries behind"}),n&&r("span",{class:"old",style:{right:`calc(100% - ${Xt(t)} + 8px)`},children:"needs a snapshot"}),Ll.map(([o,a])=>r(
"span",{class:"tick","aria-hidden":"true",style:{left:Xt(o)},children:a}))]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"columnh\
eader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"s\
r-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${U.value.length+2}`},children:e>0&&r("i",{style:{width:Xt(t)}})}),
U.value.map((o,a)=>r(Pl,{member:o,gridRow:a+2},o.id))]})}var qr=x(null),Nl=40,Ks=6;function Ml(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function Al(e,t,n){
let o=ve-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function Ne({title:e,unit:t,lines:n,format:o=C,minScale:a=1,fixedScale:s,placeholder:i}){let l=q(null),[c,p]=_({width:400,height:116});de(
()=>{let E=()=>{let Ue=l.current?.querySelector("svg")?.getBoundingClientRect();Ue?.width&&p({width:Ue.width,height:Ue.height})},B=new ResizeObserver(E);return l.
current&&B.observe(l.current),E(),()=>B.disconnect()},[]);let{width:u,height:f}=c,[m,d]=[u-Nl,f-20],g=s??Ml(Math.max(a*.98,...n.flatMap(E=>E.points.filter(B=>!Number.
isNaN(B))))),h=E=>E/(ve-1)*m,v=E=>d-E/g*(d-Ks),b=qr.value,w=E=>E.points[b===null?E.points.length-1:b-(ve-E.points.length)]??NaN,y=E=>!Number.isNaN(w(E))||n.every(
B=>Number.isNaN(w(B))),R=E=>E===n.length-1?"c1":"c2",O=E=>{let B=l.current?.getBoundingClientRect();B&&(qr.value=Math.min(ve-1,Math.max(0,Math.round((E.clientX-
B.left)/m*(ve-1)))))},ee=b===null?"now":`${Math.round((ve-1-b)*bt/60)} min ago`;return r("figure",{class:"chart",ref:l,onPointerMove:O,onPointerLeave:()=>qr.value=
null,children:[r("figcaption",{children:[r("b",{children:e}),!i&&n.map((E,B)=>y(E)&&r("span",{class:`key ${R(B)} ${n.length===1?"only":""}`,children:[E.name," ",
r("em",{children:Number.isNaN(w(E))?"\u2013":o(w(E))})," ",t]}))]}),i?r("p",{class:"placeholder soft",children:i}):null,r("svg",{role:"img","aria-label":`${e}, \
last 15 minutes`,children:[[0,.5,1].map(E=>r("line",{x1:"0",x2:m,y1:Math.round(v(g*E)),y2:Math.round(v(g*E))})),!i&&[.5,1].map(E=>r("text",{x:u,y:Math.round(v(g*
E))+4,"text-anchor":"end",children:o(g*E)})),!i&&n.map((E,B)=>r("path",{class:R(B),d:Al(E.points,h,v)})),b!==null&&!i&&r("line",{class:"cursor",x1:h(b),x2:h(b),
y1:Ks,y2:d}),r("text",{class:"time",x:"0",y:f-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:f-4,"text-anchor":"end",children:ee})]})]})}function js(e,t){let n=i=>{let l=Date.parse(String(i));return l>0?`${j((Date.parse(e.node.current_time)-l)/1e3)} ago`:""},o=e.auto_backups;if(!o){if(t==="replic\
a")return"See a voter's console for the last backup";let i=n(e.last_backup_time);return i?`Last backup downloaded ${i}`:"No backup: automatic backups are not co\
nfigured"}let a=n(o.last_upload_time),s=n(o.archive?.recoverable_until);return s?`${a?`Last backup ${a}`:"No scheduled backup yet"}, log archived ${s}`:a?`Last \
backup ${a}`:"No backup yet"}function Fn(e=We.value){return Is({localId:L.value,leader:Y.value,members:U.value,offlineSince:D.value,isStatusDenied:Ee.value,problems:e,lagOf:It,catchUpSeconds:Sn})}
function Ur(){let e=U.value.filter(t=>t.id!==L.value&&t.reachable&&t.api_addr);return e.length===0?null:r(S,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(S,{children:[n>0&&", ",r("a",{href:xe(t,location.hash),children:t.id})]})),"."]})}function Br({health:e}){return e.otherProblems?.map(({level:t,title:n,
text:o})=>r("p",{children:[r("b",{class:t,children:n})," ",o]}))}function Dl(){if(!A.value)return null;let{disk:e}=A.value.store;return r("p",{"aria-live":"off",
children:[js(A.value,je.value?"replica":"voter"),e&&` \xB7 ${X(e.free)} of disk space free on ${L.value}`]})}function Ol(){let e=Fn(),t=A.value?.store.open&&!D.
value,n=`quorlited -node-id n2 -join ${A.value?.store.addr} data2`,o=U.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${A.value?"":"delay\
ed"}`,children:[r("div",{role:"status",children:[r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(Ur,{})]}),r(Br,{health:e}),t&&r(Dl,{}),
t&&A.value?.store.jobs?.map(a=>r("p",{children:qs(a)})),o&&r("p",{class:"command",children:[r("code",{children:n}),r("button",{onClick:()=>V(n),children:"Copy"})]})]}),
t&&Y.value&&k("snapshot")&&r("div",{class:"actions",children:r("button",{class:"plain",onClick:Bn,children:"Check consistency\u2026"})})]})}var Ir=e=>e<10?e.toFixed(
1):C(e);function Vs(e){let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function ql(){let e=rt.value,t=c=>e.
map(c),n=(...c)=>Math.max(0,...e.flatMap(p=>c.map(u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=Vs(n(c=>c.database,c=>c.log)),
s=Vs(n(c=>c.memory)),i=U.value.find(c=>c.leader),l=Ke.value?null:i?r(S,{children:["Measured on ",r("a",{href:xe(i),children:"the leader"})]}):"Measured on the l\
eader";return r("div",{class:"charts",children:[r(Ne,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(Ne,{title:"Reads",unit:"/s",lines:[
{points:t(c=>c.reads)}],minScale:10}),r(Ne,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Ir,minScale:5,
placeholder:l}),r(Ne,{title:"Transactions",unit:"/s",lines:[{name:"commits",points:t(c=>c.commits)},{name:"conflicts",points:t(c=>c.conflicts)}],format:Ir,minScale:10}),
r(Ne,{title:"Write lock utilization",unit:"%",lines:[{points:t(c=>c.lockHeld)}],fixedScale:100,placeholder:l}),r(Ne,{title:"Waiting for the lock",unit:"writers",
lines:[{points:t(c=>c.lockWaiters)}],format:Ir,placeholder:l}),r(Ne,{title:"Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||L.value,points:t(
p=>p.lag[c]??NaN)})),minScale:100}),r(Ne,{title:"Disk",unit:a.unit,lines:[{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,
minScale:1e6}),r(Ne,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.memory)}],format:s.format,minScale:1e6})]})}function Il(){let[e,t]=[mr.value,ot.value],n=Ke.
value&&e&&t&&e!==t?Oo(e,t):[],o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;let a=s=>s<10?s.toFixed(2):C(s);return r("div",{class:"stages",children:[r("h2",{
children:["An average write takes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r("li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(
s.ms)} ms ${s.name}`,children:[r("b",{children:a(s.ms)})," ",s.name]}))})]})}var Gs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.
raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],
["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function Ul({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a==
"object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",
{children:t.map(([o,a])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:a||"\u2013"})]}))})}function Bl(){let[e,t]=_(""),n=A.value;if(!n)return null;let o=JSON.
stringify(n,null,2),a=Gs.find(([s])=>s===e);return r("section",{class:"more",children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",L.value]}),
[...Gs.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","aria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(Ul,{tree:a[1](n)}),
e==="Status as JSON"&&r(S,{children:[r("button",{class:"plain",onClick:()=>V(o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function zs(e,{percent:t,
seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${j(n)} left`}`}function Hl(){let{verification:e,hashing:t}=A.value?.store.divergence??{},n=t?` \xB7 ${zs(
"hashing",t)}`:"";return e?.running?` \xB7 ${zs("consistency check",e.running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 c\
onsistency checked ${j(e.age_seconds)} ago${n}`:n}function Js(){let e=A.value,t=e?.store.raft;return r("section",{class:`page cluster ${D.value?"stale":""}`,children:[
r(Ol,{}),e?.store.open&&r(S,{children:[r(Ws,{}),r("div",{class:"part",children:[r("h2",{children:L.value}),r("span",{class:"soft",children:["up ",j(Un(e.node.uptime)),
" \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft"," ",e.store.addr," \xB7 term ",t?.term,Hl()]})]}),r(ql,{}),r(Il,{}),r(Bl,{})]})]})}var mt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function Ye(e,t,n){let o={};try{for await(let a of _n(await te(
e,t))){if(o=JSON.parse(a),!o.progress)continue;let{stage:s,bytes:i,total_bytes:l,index:c}=o.progress,p=l?` of ${X(l)}`:"";n(`Progress: ${s}${i?`, ${X(i)}${p}`:c?
`, entry ${C(c)}`:""}\u2026`)}}catch(a){if(![Ce,TypeError,SyntaxError].some(s=>a instanceof s))throw a}if(o.result)return o.result;throw new mt(o.error??"The co\
nnection to the node was lost.",!o.error||o.code==="outcome_unknown")}var Wn="/quorlite/backups",Zt=e=>oe(Date.parse(e));function Fl({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${Zt(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Wl({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let a=t.
length>0?`, except for ${N(t.length,"gap")}`:"";return`Restorable from ${Zt(n.from)} to ${Zt(o.until)}${a}.`}function Kl({history:e}){let{id:t,state:n,is_own:o,
is_foreign:a,bytes:s,last_write:i}=e,l=[o&&"this cluster",a&&"files without a manifest",n==="retired"&&"retired",i&&`last write at ${Zt(i)}`,X(s)];return r(S,{children:[
"History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function jl({listing:e,showsNames:t,isBusy:n,verify:o}){let a=e.histories.length>
1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r("tr",
{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),a&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"Size"}),
r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:Zt(s.time),children:s.label})}),t&&r("td",{
children:r("code",{children:s.name})}),a&&r("td",{children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("span",{class:"warning",children:"\
, missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:X(s.bytes)}),r("td",{class:"num",children:r("button",
{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function Qs({listing:e,setListing:t}){let[n,o]=_(!1),
[a,s]=_(""),[i,l]=_(null),c=q(null),p=h=>l({status:"running",text:h}),u=async()=>{try{t(await re(Wn)),s("")}catch(h){s(h.message)}};M(()=>(k("backup")&&u(),()=>c.
current?.abort()),[]);let f=async()=>{p("Taking a backup\u2026");try{let{index:h}=await Ye(Wn,{method:"POST"},p);k("backup")&&await u(),l({status:"succeeded",text:h===
null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(h){l({status:"failed",text:h.message})}},
m=()=>{G.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled backup, it can expire ear\
lier backups."],request:{method:"POST",path:Wn},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{f()}}},d=async h=>{c.current=new AbortController;
let{signal:v}=c.current;p(`Verifying ${h?.label??"the newest state"}\u2026`);try{let b=await Ye(`${Wn}/verify${h?`?${new URLSearchParams({name:h.name})}`:""}`,{
method:"POST",signal:v},p);l({status:b.is_valid?"succeeded":"failed",text:Fl(b)})}catch(b){l({status:"failed",text:b.message})}},g=i?.status==="running";return r(
"section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),k("backup")&&r(S,{children:[r("label",{children:[
r("input",{type:"checkbox",checked:n,onChange:h=>o(h.currentTarget.checked)})," ","Show names"]}),r("button",{class:"plain",onClick:u,children:"Refresh"}),r("bu\
tton",{class:"plain",disabled:g,onClick:()=>d(),children:"Verify latest"})]}),k("snapshot")&&r("button",{class:"plain",disabled:g,onClick:m,children:"Back up no\
w\u2026"})]}),e&&e.backups.length>0&&r(jl,{listing:e,showsNames:n,isBusy:g,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?N(e.backups.length,"ba\
ckup"):"There is no backup"," at"," ",e.destination,"."]}),e?.histories.map(h=>r("p",{children:[e.histories.length>1&&r(Kl,{history:h}),Wl(h)]},h.id)),e?.default&&
e.histories.length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.length>
0&&!xn("backup_conflict")&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!k("snapshot")&&r("p",{class:"soft",children:"\
Taking a backup requires the snapshot permission."}),!k("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),
r("div",{role:"status",children:i&&i.status!=="failed"&&r("p",{class:g?"soft":"",children:i.text})}),[...new Set([a,i?.status==="failed"&&i.text])].filter(Boolean).
map(h=>r("p",{class:"error",role:"alert",children:h}))]})}function Ys(e,t){let n=a=>Math.abs(Date.parse(a)-t),o=null;for(let{from:a,until:s}of e){if(Date.parse(a)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let i of[
a,s])(o===null||n(i)<=n(o))&&(o=i)}return o}function Xs({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:m})=>m)??e.histories.find(({id:m})=>m===e.default?.history),a=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!a||!s)return null;let i=Date.parse(a.from),l=Date.parse(s.until),c=Math.max(1,l-i),p=m=>Math.min(1,Math.max(0,(m-i)/c))*100,u=e.backups.filter(
m=>m.history===o.id&&!m.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:m=>{let d=m.currentTarget.getBoundingClientRect(),
g=Math.round(i+(m.clientX-d.left)/d.width*c),h=Ys(o.ranges,g);h&&n(h)},children:[o.gaps.map(m=>{let d=Date.parse(m.from),g=Date.parse(m.until),h=`Not restorable\
 between ${oe(d)} and ${oe(g)}`;return r("span",{class:"gap",title:h,style:{left:`${p(d)}%`,right:`${100-p(g)}%`}})}),u.map(m=>r("i",{title:`Backup ${m.label}`,
style:{left:`${p(Date.parse(m.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:oe(i)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:oe(l)})]})]})}var Vl="The undo either took effect completely or not at all. You can safely repeat it.";function Gl({index:e,required_flag:t}){return e!==null?"The undo made t\
hese changes:":t?"Apart from the conflicts, the undo would make these changes:":"The undo would make these changes:"}function zl({rows_inserted:e,rows_updated:t,
rows_deleted:n}){return e+t+n===0?"changed no rows, ignored":`inserted ${N(e,"row")}, updated ${C(t)}, deleted ${C(n)}`}function Jl({positions:e,report:t}){return r(
S,{children:[t.entries.map(n=>r("p",{children:[r("span",{class:"soft",children:["Entry ",n.index,n.time&&` at ${oe(Date.parse(n.time))}`,n.user&&` by ${n.user}`,
" (",zl(n),")"]}),r("code",{children:n.sql})]})),r("p",{class:"soft",children:Gl(t)}),t.tables.map(n=>r(S,{children:[r("p",{children:[r("b",{children:n.name}),"\
insert ",N(n.rows_inserted,"row"),", update ",C(n.rows_updated),", delete"," ",C(n.rows_deleted)]}),n.samples.map(o=>r("p",{class:"soft",children:r("code",{children:o})}))]})),
t.conflicts.map(({table:n,kind:o,rows:a,examples:s})=>r("p",{class:"warn",children:["Conflict in ",n," (",o.replaceAll("_"," "),"): ",N(a,"row"),", e.g. ",s.join(
", ")]})),t.warnings.map(n=>r("p",{class:"warn",children:["Warning: ",n]})),t.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),t.required_flag&&r("p",{
children:["To resolve the conflicts, run ",r("code",{children:`quorlite undo ${e.join(" ")} ${t.required_flag}`})]})]})}function Zs({positions:e}){let t=e.length===
1?`Undo entry ${e[0]}`:`Undo ${e.length} entries`,n=e.length===1?"this write":"these writes",[o,a]=_({status:"running",progress:"Replaying the log\u2026"}),s=`/\
quorlite/undo?${new URLSearchParams({entry:e.join(",")})}`,i=async(p,u)=>{let f=m=>u?.aborted||a(m);try{f({status:"done",report:await Ye(s,{method:p,signal:u},m=>f(
{status:"running",progress:m}))})}catch(m){let d=p==="POST"&&(!(m instanceof mt)||m.isOutcomeUnknown);f({status:"failed",error:`${m.message}
${d?Vl:"No changes were made."}`})}};M(()=>{let p=new AbortController;return i("GET",p.signal),()=>p.abort()},[s]);let l=()=>{G.value={title:`${t}?`,lines:[`Thi\
s reverts the rows that ${n} changed, and keeps all other writes.`,"The undo is atomic, and is refused if a later write conflicts with it."],request:{method:"PO\
ST",path:s},confirmLabel:"Undo",kind:"danger",permission:"load",run:()=>i("POST")}},c=o.status==="done"&&o.report.index===null&&!o.report.required_flag;return r(
"section",{class:"restore-point","aria-label":"Undo",children:[r("h3",{children:t}),r("div",{role:"status",children:[o.status==="running"&&r("p",{class:"soft",children:o.
progress}),o.status==="done"&&r(Jl,{positions:e,report:o.report})]}),c&&!k("load")&&r("p",{class:"soft",children:"An undo requires the load permission."}),c&&k(
"load")&&r("p",{children:r("button",{class:"plain",onClick:l,children:["Undo ",n,"\u2026"]})}),o.status==="failed"&&r("p",{class:"error",role:"alert",children:o.
error})]})}var Ql="The restore either took effect completely or not at all. Check the data before you repeat it.",ea=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),ta=e=>({at:e,description:`at ${oe(Date.parse(e))}`,time:Date.parse(e)}),na=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,Yl=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function ra(e,t,n,o){
try{return await Ye(t,{method:e,signal:o},n)}catch(a){throw a instanceof mt?new Error(`${a.message}
${e==="POST"&&a.isOutcomeUnknown?Ql:"No changes were made."}`):a}}function Xl({plan:e,addTable:t}){return r(S,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${N(n.rows_inserted,"row")}`,`update ${C(n.rows_updated)}`,`delete ${C(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",N(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",N(n.rows_inserted,"row")," missing,"," ",C(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function Zl({restorePoint:e}){let[t,n]=_(""),[o,a]=_({}),s=q(null),i=q(!1),l=na(e.at,t);de(()=>(a({}),i.current&&p(),i.current=!1,()=>s.
current?.abort()),[l]);let c=h=>{i.current=!0,n(`${t}, ${h}`)},p=async()=>{s.current=new AbortController;let{signal:h}=s.current,v=b=>h.aborted||a(b);v({progress:"\
Reconstructing the database\u2026"});try{v({plan:await ra("GET",l,b=>v({progress:b}),h)})}catch(b){v({error:b.message})}},u=h=>{let v=h.tables.map(w=>w.name).join(
", "),b=na(h.restore_point.at,t);G.value={title:`Restore ${v}?`,lines:[`This restores the state ${e.description}. All later changes to ${v} are lost.`,"The rest\
ore is atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:b},confirmLabel:"Restore",kind:"danger",permission:"\
load",run:async()=>{try{a({plan:await ra("POST",b,w=>a({plan:h,progress:w})),isRestored:!0})}catch(w){throw a({plan:h}),w}Z(`Restored ${v} to the state ${e.description}\
.`),await ie()}}},{progress:f,error:m,plan:d,isRestored:g}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:[
"The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:pe(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"\
Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",
value:t,onInput:h=>n(h.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(h=>h.type==="table").map(h=>r("option",{value:h.
name}))}),r("button",{class:"plain",disabled:!t.trim()||!!f,onClick:p,children:"Preview"}),k("load")&&r("button",{class:"plain",disabled:!d||g||!!f,onClick:()=>d&&
u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[f&&r("p",{class:"soft",children:f}),!f&&!d&&!m&&r("p",{class:"soft",children:t.trim()?"Click\
 Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!k(
"load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",children:g?"The restore made these changes:":"Th\
e restore would make these changes:"}),d&&r(Xl,{plan:d,addTable:c})]}),m&&r("p",{class:"error",role:"alert",children:m})]})}function oa({listing:e}){let[t,n]=_(
{status:"idle"}),[o,a]=_(""),[s,i]=_(""),[l,c]=_(null),p=l?.kind==="restore"?l.point:null,u=l?.kind==="undo"?l.positions:[],f=y=>c(y.length>0?{kind:"undo",positions:y}:
null),m=y=>f(u.includes(y)?u.filter(R=>R!==y):[...u,y]),d=y=>c({kind:"restore",point:y}),g=q(null);M(()=>()=>g.current?.abort(),[]);let h=async()=>{g.current?.abort(),
g.current=new AbortController;let{signal:y}=g.current,R=ee=>y.aborted||n(ee),O=new URLSearchParams({contains:o});s&&O.set("at",new Date(s).toISOString()),R({status:"\
running",progress:"Searching\u2026"});try{let ee=await Ye(`/quorlite/archive?${O}&progress`,{signal:y},E=>R({status:"running",progress:E}));R({status:"done",result:ee})}catch(ee){
R({status:"failed",error:ee.message})}},v=y=>{d(ta(y)),i(Yl(Date.parse(y)))},b=t.status==="done"?t.result:null,w=b?.entries??[];return r("section",{class:"archi\
ve",children:[r("h2",{children:"Point-in-time recovery"}),e&&r(Xs,{listing:e,selectedMs:p?.time,selectTime:v}),r("form",{onSubmit:y=>{y.preventDefault(),h()},children:[
r("label",{children:["Statements containing"," ",r("input",{placeholder:"DELETE FROM customers",value:o,onInput:y=>a(y.currentTarget.value)})]}),r("label",{children:[
"in the hour before"," ",r("input",{type:"datetime-local",step:"1",value:s,onInput:y=>i(y.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),
r("button",{type:"button",class:"plain",disabled:!s,onClick:()=>d(ta(new Date(s).toISOString())),children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"\
error",role:"alert",children:t.error}),r("div",{role:"status",children:[t.status==="idle"&&r("p",{class:"soft",children:"Click the timeline to choose a time, or\
 enter part of a statement and click Find."}),t.status==="running"&&r("p",{class:"soft",children:t.progress}),b&&w.length===0&&r("p",{class:"soft",children:"No \
matching statements in that hour."})]}),b?.gaps.map(({message:y})=>r("p",{class:"warn",children:["Warning: ",y]})),w.length>0&&r("ol",{class:"entries",tabIndex:0,
"aria-label":"Log entries, newest first",children:[w.toReversed().map(y=>r("li",{children:[r("span",{class:"num",children:[u.length>0&&r("input",{type:"checkbox",
"aria-label":`Include entry ${y.position} in the undo`,checked:u.includes(y.position),onChange:()=>m(y.position)})," ",oe(Date.parse(y.time))]}),r("code",{children:[
y.user&&r("span",{class:"soft",children:["(by ",y.user,") "]}),y.has_error&&r("b",{class:"failed",children:"Returned an error"})," ",y.text]}),r("button",{"aria\
-pressed":u.includes(y.position),onClick:()=>f(u.includes(y.position)?[]:[y.position]),children:"Undo\u2026"}),r("button",{"aria-pressed":p?.at===ea(y).at,onClick:()=>d(
ea(y)),children:"Before this\u2026"})]})),b?.has_more&&r("li",{class:"soft",children:"There are older entries. Narrow the search or choose an earlier time."})]}),
u.length>0&&r(Zs,{positions:u},u.join()),p&&r(Zl,{restorePoint:p})]})}async function sa(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,o=new TextDecoder().
decode(n?await ec(e):t);if(o.startsWith("PGDMP")||o.startsWith("toc.dat\0")||n&&o.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(o==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function ec(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Hr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function aa(e,t,n,o,a){return new Promise((s,i)=>{let l=new XMLHttpRequest;
l.open("POST",pe(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader("x-quorlite-console","1");for(let[
c,p]of Object.entries(lr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.upload.onload=()=>o({sent:e.size,total:e.
size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored before you retry.")),l.onabort=()=>i(new Error(
"Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(!cr(l.status,l.getResponseHeader("content-type")))return i(new Error(
c||`The node returned HTTP ${l.status}.`));let p=tc(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}function tc(e){if(!e)
return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var Fr=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function nc(e){if(!e&&je.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=A.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${at(Date.parse(t))}.`:""}`};let n=Ko(e.upload_destination??""),
o=e.upload_interval??"",a=`The leader uploads a backup to ${n} every ${j(Un(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is \
behind${s.recoverable_until?`: it ends at ${at(Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${a}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.
now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${j(u)} ago. The\
 leader archives every write to ${n}.`}}let i=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${i>0?`; the l\
ast successful backup was at ${at(i)}`:""}.`,text:`${e.last_error}. ${a}`};if(!(i>0))return{level:"warn",title:"No backup has been reported yet.",text:a};let l=(Date.
now()-i)/1e3,c=(A.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${N(c,"log entry has","log entries have")} been written since the last bac\
kup.`:"Nothing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${j(l)} ago.`,text:`${a} ${p}`}}function Tt({group:e,label:t,
description:n,onChange:o,...a}){return r("label",{class:"choice",children:[r("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...a,onChange:s=>o(s.currentTarget.
checked)}),r("b",{children:t}),r("span",{children:n})]})}function rc({tables:e,setTables:t}){return r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(H.value?.tables??[]).filter(n=>n.type==="table").map(({name:n})=>r("label",{children:[r("input",{type:"checkbox",checked:e.includes(n),onChange:o=>t(
o.currentTarget.checked?[...e,n]:e.filter(a=>a!==n))})," ",n]}))]})}function oc(){let[e,t]=_("sqlite3"),[n,o]=_({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[a,s]=_(
[]),i=d=>({checked:n[d],onChange:g=>o({...n,[d]:g})}),l=(ot.value?.get("quorlite_database_bytes")??0)+(ot.value?.get("quorlite_wal_bytes")??0),c=[n.vacuum?"vacu\
um":n.deleteMode&&"fmt=delete"],p=["fmt=sql",a.length>0&&`tables=${a.map(encodeURIComponent).join()}`],u=[...e==="sql"?p:c,n.gzip&&"compress",n.local&&"noleader"].
filter(Boolean),f=`backup.${e}${n.gzip?".gz":""}`,m=`/db/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),r(Tt,
{group:"format",label:"SQLite file",description:l?`${X(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sqlite3")}),r(Tt,{group:"format",label:"SQL text",description:a.
length>0?`only ${N(a.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),r("details",{children:[r("summary",{children:"More options"}),e===
"sql"?r(rc,{tables:a,setTables:s}):r(S,{children:[r(Tt,{label:"Vacuum",description:"smaller; needs disk space for a second copy on the node",...i("vacuum")}),r(
Tt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...i("deleteMode"),checked:n.deleteMode||n.vacuum,disabled:n.vacuum})]}),
r(Tt,{label:"gzip",description:"decompress the file before you restore it",...i("gzip")}),r(Tt,{label:"From this node",description:"bypasses the leader; may be \
missing the latest writes",...i("local")})]}),r("p",{children:r("a",{class:"button",href:pe(m),download:f,children:"Download"})})]})}function sc({upload:e,cancel:t}){
let{file:n,kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",children:[r(
"p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload progress"}),r(
"p",{class:"num soft",children:[s.isSent?`Uploaded ${X(s.total)}. Validating\u2026`:`${X(s.sent)} of ${X(s.total)}, about ${j(l)} left`,!s.isSent&&r("button",{onClick:t,
children:"Cancel"})]})]})}function ac(){let[e,t]=_(null),[n,o]=_(""),[a,s]=_(!1),i=q(null),l=q(null),c=U.value.length,p=async(m,d)=>{let g=Date.now();l.current=
new AbortController;let h=v=>t({file:m,kind:d,startedAt:g,progress:v});h({sent:0,total:m.size,isSent:!1});try{await aa(m,d,Hr(d,c),h,l.current.signal),Z(d==="SQ\
L text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(v){o(v.message)}t(null)},u=async m=>{if(o(""),!!m)try{let d=await sa(
m),g=c===1?"this node":c?`all ${c} nodes`:"all nodes";G.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[d==="SQL text"?
`The script runs atomically on ${g}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${g}.`,...d==="SQLite file"?["If t\
here is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(S,{children:[r("a",{href:pe("/db/backu\
p"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Hr(d,c),body:`@${m.name}`},confirmLabel:d===
"SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[r("h2",{children:"\
Restore from a file"}),e?r(sc,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${a?"over":""}`,onDragOver:m=>{m.preventDefault(),s(!0)},onDragLeave:()=>s(
!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a SQLite file or SQL text \
here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,"aria-label":"File \
to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"soft",children:[
"Nothing changes until the file is fully uploaded and validated. It then replaces the database on"," ",c===1?"this node":c?`all ${C(c)} nodes`:"all nodes","."]})]})}
function ia(){let[e,t]=_(null);M(()=>{ie()},[]);let n=Dr(We.value.filter(Fr))??nc(A.value?.auto_backups),o=A.value!==null&&!A.value.auto_backups,a=U.value.find(
i=>i.voter&&i.reachable),s=`quorlite backup download backup.sqlite3 --host ${pe("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[r("div",{class:`\
headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:A.value?n.title:"Backup"}),r("p",{children:A.value&&n.text}),r(Br,{health:n}),o&&
je.value&&a&&r("p",{children:r("a",{href:xe(a,"#backup"),children:["Open this page on ",a.id]})}),o&&!je.value&&r("p",{class:"command",children:[r("code",{children:s}),
r("button",{onClick:()=>V(s),children:"Copy"})]})]})}),!D.value&&A.value?.auto_backups&&r(Qs,{listing:e,setListing:t}),!D.value&&A.value?.auto_backups&&k("backu\
p")&&r(oa,{listing:e}),!D.value&&r("div",{class:"pair",children:[k("backup")?r(oc,{}):r("p",{class:"soft",children:"Downloading backups requires the backup perm\
ission."}),k("load")?r(ac,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var en=200,Se=x({}),ic=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function Ct(e){if(e.type!=="table")return[];let t=hr(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(ne):[ic(e)]}function tn(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Ge(e):e instanceof me&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function la(e,t,n,o){let a=Ct(
e),s=e.columns.map(b=>ne(b.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=b=>b.length===1?b[0]:`(${b.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(b=>tn(b,l)))}`);let u=a.length?` ORDER BY ${a.map(b=>`${b}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",f=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...a,...s].join(", ")} FROM ${ne(e.name)}${f}${u} LIMIT ${en+1}`,[d]=await ut(
[{sql:m,values:l}],`&level=${o}`),g=(d?.rows??[]).map(b=>({key:b.slice(0,a.length),cells:b.slice(a.length)})),h=g.length>en,v=g.slice(0,en);return i&&v.reverse(),
{rows:v,hasNewer:i?h:n!==null,hasOlder:a.length>0&&(i||h)}}async function Et(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await ut([{sql:`SELECT count(*) FROM ${ne(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Pe(i)?
Number(i):null}var ke=x(new Map),Wr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${ye(n)}`)]),$t=(e,t)=>ke.value.get(Wr(e,t)),jn=e=>[...ke.value.values()].filter(
t=>t.table.name===e.name);function ca(e){let t=new Map(ke.value),n=Wr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ke.value=t}function Kr(e,t,n,o){
let a=$t(e,t),s=new Map(a?.changes);Ge(o)===Ge(t.cells[n]??null)?s.delete(n):s.set(n,o),ca({table:e,row:t,changes:s,isDeleted:!1})}function ua(e,t){ca({table:e,
row:t,changes:new Map,isDeleted:!$t(e,t)?.isDeleted})}function jr(e){let t=new Map(ke.value);for(let n of e)t.delete(Wr(n.table,n.row));ke.value=t}function Vr(e,t,n){
let o=$t(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function da({table:e,row:t,changes:n,isDeleted:o},a=tn){let s=[],i=h=>ne(e.columns[h]?.name??
""),l=[...n].map(([h,v])=>`${i(h)} = ${a(v,s)}`),c=Ct(e),p=c.map((h,v)=>`${h} = ${a(t.key[v]??null,s)}`),m=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,v)=>v):[...n.keys()]).filter(h=>!c.includes(i(h))).map(h=>`${i(h)} IS ${a(t.cells[h]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${ne(e.name)} WHERE ${d}`:`UPDATE ${ne(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Gr=e=>da(e,Ge).sql,Kn={text:"",key:""};async function pa(e){
let t=e.map(i=>da(i)),n=e.map(Gr).join(";");Kn.text!==n&&(Kn={text:n,key:Ve()});let o=await qe("/db/execute",t,()=>!0,{headers:{"idempotency-key":Kn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(Kn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return jr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{ke.value.size>0&&e.preventDefault()});var Gn=new Set([""]);function Te(e,t=""){return Gn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var ma=2,Vn=104,lc=[8,175];function fa({
slot:e,isAbove:t,related:n,isCentered:o}){let a=o?92:lc[e]??0,s=a+Vn/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,f=m=>m.length>14?
`${m.slice(0,13)}\u2026`:m;return r("a",{href:Te(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("re\
ct",{x:a+.5,y:t?.5:141.5,width:Vn,height:"26",rx:"3"}),r("text",{x:a+Vn/2,y:t?18:159,"text-anchor":"middle",children:f(n.table)}),r("text",{class:"on",x:u?s-4:s+
4,y:t?46:134,"text-anchor":u?"end":"start",children:f(n.on)})]})}function cc({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.
table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.
length+o.length===0)return r("p",{class:"soft first",children:"None."});if(t.length>ma||o.length>ma)return r("ul",{class:"columns two",children:[t.map(i=>r("li",
{children:[r("b",{children:i.on}),r("span",{children:["\u2192 ",r("a",{href:Te(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("\
a",{href:Te(i.table),children:i.table})}),r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r(
"svg",{class:"relations",viewBox:`0 ${a} 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(fa,{slot:l,isAbove:!0,related:i,
isCentered:t.length===1})),o.map((i,l)=>r(fa,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Vn,
height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function ha({table:e}){
let[t,n]=_(!1),o=s=>{let i=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===
1&&u.columns[0]===s&&!i?.key);return[...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].
filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Struct\
ure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(cc,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.
map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h\
2",{children:"Indexes"}),r("ul",{class:"columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(
", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{title:s.name,children:s.name}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(S,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>V(e.sql),children:"Copy"})]})]})}function ga(e,t){let n=new Set,o=new Set,a=new Set([e.name]);for(let i of a)for(let l of t)for(let c of l.foreignKeys)c.table.toLowerCase()===i.toLowerCase()&&(c.
onDelete==="CASCADE"?(n.add(l.name),a.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&o.add(l.name));let s=[];return n.size>0&&s.push(`delet\
es all related rows in ${_e([...n])}`),o.size>0&&s.push(`resets the references in ${_e([...o])}`),s.length>0?`The delete cascades: it also ${s.join(", and ")}.`:
""}var uc=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function ba({table:e,close:t}){let[n,o]=_({}),[a,s]=_(""),i=q(Ve()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],f=p.map(d=>{let g=n[d.name]??"";return tn(/char|clob|text/.test(d.type)?g:wt(g),u)}),
m=p.length?`(${p.map(d=>ne(d.name)).join(", ")}) VALUES (${f.join(", ")})`:"DEFAULT VALUES";try{let d=await qe("/db/execute",[{sql:`INSERT INTO ${ne(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Ve());let g=d.error??d.results[0]?.error;if(g)throw new Error(
g);Z(`1 row inserted at log index ${C(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r($e,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>{p.preventDefault(),c()},children:[r("div",{class:"fields",children:l.map((p,u)=>r(
"label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:uc(p),autocomplete:"\
off",spellcheck:!1,onInput:f=>{o({...n,[p.name]:f.currentTarget.value}),i.current=Ve()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),r("button",{type:"\
button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var dc={rows:[],hasNewer:!1,hasOlder:!1},pc=64*1024,mc=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:wt(n)};function va(e,t,n){let o=`DROP ${e.toUpperCase()} ${ne(t)}`,a=it([ct(),{sql:o}]);G.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${N(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Pn():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await qe("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);Z(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await ie()}}}function fc({grid:e,editing:t,onDone:n}){let o=q(null),a=e.cellBox(t.row,t.column);if(de(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function hc({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),a=jn(e),s=pn(async()=>{
o({busy:!0,error:""});try{let f=await pa(jn(e));o({busy:!1,error:""}),f.savedCount&&Z(`${N(f.savedCount,"row")} changed at log index ${C(f.index)}.`),t(f.conflicts)}catch(f){
o({busy:!1,error:f.message})}},[e,t]);if(M(()=>{let f=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&jn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",f),()=>removeEventListener("keydown",f)},[s]),a.length===0)return null;let i=a.reduce((f,m)=>f+m.changes.size,0),l=a.filter(f=>f.isDeleted).length,c=[
i>0&&`${N(i,"cell")} changed`,l>0&&`${N(l,"row")} deleted`].filter(Boolean).join(", "),p=l>0&&lt.value?ga(e,H.value?.tables??[]):"",u=st.value||D.value!==null;return r(
"section",{class:"pending","aria-label":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",
{onClick:()=>jr(a),children:"Discard"}),r("button",{class:"write",disabled:n.busy||u,onClick:s,children:[n.busy?"Saving\u2026":`Save ${N(a.length,"row")}`," ",r(
"kbd",{children:"Ctrl \u21B5"})]})]}),p&&r("p",{class:"warning",role:"status",children:p}),r("pre",{tabIndex:0,children:os(a.map(f=>`${Gr(f)};`).join(`
`)).map((f,m)=>m%2===0?f:f.startsWith("'")?r("i",{children:f}):r("b",{children:f}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:u?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function gc({table:e,onInserted:t,filter:n}){let[o,a]=_(!1),s=Se.value[e.name],i=k("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{V(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>va("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>va(l,e.name,s)}]:[]],p=()=>kt(`SELECT ${e.columns.map(u=>ne(u.name)).join(", ")}
FROM ${ne(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=Te(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?N(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(Rn,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Ie,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Ln,{})}),o&&
r(ba,{table:e,close:u=>{a(!1),u&&t()}})]})}function _a({table:e,filter:t}){let[n,o]=_(null),[a,s]=_(null),[i,l]=_(1),[c,p]=_(""),[u,f]=_(null),[m,d]=_(null),[g,
h]=_(0),v=q(null),b=k("execute")&&Ct(e).length>0,w=pn(async T=>{let $=st.value?"none":"weak";try{o(await la(e,t,T,$)),p("")}catch(W){p(W.message)}},[e,t]);M(()=>{
w(a)},[a,w]),M(()=>{t&&Et(e,t,"1s").then(d)},[e,t]);let y=pn((T=[])=>{let $=T.map(W=>W.row.key.map(ye).join(", "));$.length&&Z(`Row ${$.join("; ")} was changed \
by another client and was not overwritten.`,"alert"),w(a),Et(e,"","200ms").then(W=>Se.value={...Se.value,[e.name]:W})},[w,a,e]),R=T=>{let $=T==="older"?n?.rows.
at(-1):n?.rows[0];$&&(l(Math.max(1,T==="older"?i+(n?.rows.length??0):i-en)),s({key:$.key,direction:T}))},{rows:O}=n??dc,ee=t?m:Se.value[e.name],E=Ct(e),B={columns:e.
columns.map(T=>T.name),numbered:!1,label:`Rows of ${e.name}`,value:(T,$)=>{let W=O[T];return W?Vr(e,W,$):null},mark:(T,$)=>{let W=O[T]&&$t(e,O[T]);return W?$<0?
`changed ${W.isDeleted?"removed":""}`:W.changes.has($)?"edited":"":""},link:(T,$)=>{let W=e.columns[$]?.name??"",nn=e.foreignKeys.find(Yr=>Yr.from.length===1&&Yr.
from[0]===W);return nn&&Te(nn.table,`${nn.to[0]??"rowid"} = ${Ge(O[T]?.cells[$]??null)}`)},selected:h,open:(T,$)=>{let W=O[T]?.cells[$];!(!b||e.columns[$]?.generated||
W instanceof Uint8Array&&W.length>pc)&&O[T]&&f({row:T,column:$,text:ye(Vr(e,O[T],$))})},clear:(T,$)=>b&&O[T]&&Kr(e,O[T],$,null)},Ue=T=>{let $=u&&O[u.row];$&&T!==
null&&Kr(e,$,u.column,mc(e,u.column,T,$.cells[u.column]??null)),f(null),v.current?.element.focus()},se=O[g],Me=i+O.length-1;return r("div",{class:"table",children:[
r(gc,{table:e,filter:t,onInserted:y}),r("form",{class:"where",onSubmit:T=>{T.preventDefault(),location.hash=Te(e.name,new FormData(T.currentTarget).get("filter"))},
children:[r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name}\
 = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&!D.value&&r("p",{class:"error",role:"alert",children:c}),n&&O.length===0&&!c?r("p",{class:"\
result-body empty",children:t?"No matching rows.":"No rows yet."}):n?r(Mn,{source:n,rows:O.length,version:ke.value,options:B,grid:T=>v.current=T}):r("p",{class:"\
result-body empty soft delayed",children:c?"":"Loading\u2026"}),u&&v.current&&r(fc,{grid:v.current,editing:u,onDone:Ue}),r("div",{class:"foot",children:[r("span",
{role:"status",children:O.length>0&&`${C(i)}\u2013${C(Me)}${typeof ee=="number"?` of ${C(ee)}`:""}${E.length?`, sorted by ${E.join(", ")} descending`:""}`}),r("\
span",{class:"grow"}),b&&se&&r("button",{onClick:()=>ua(e,se),children:[$t(e,se)?.isDeleted?"Keep":"Delete"," row"," ",se.key.map(ye).join(", ").slice(0,40)]}),
r("button",{disabled:!n?.hasNewer,onClick:()=>R("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>R("older"),children:"Older \u203A"})]}),
r(hc,{table:e,onSaved:y})]})}var bc="200ms";async function vc({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||D.value)return;t.type==="table"&&(Se.value={...Se.value,[t.
name]:await Et(t,"",bc)})}}function _c({table:e}){let t=Se.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:C(t)});let n=async()=>{
Se.value={...Se.value,[e.name]:await Et(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function yc({tables:e,
selected:t}){let[n,o]=_(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...ke.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:Te(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(_c,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>{c.key==="Enter"&&a[0]&&(location.hash=Te(a[0].name))}}),r("ul",{children:a.filter(c=>c.type!=="v\
iew").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}function wc({table:e,filter:t}){let[n,o]=_(Gn.has(t));if(n)return r(_a,{table:e,
filter:t});let a=()=>location.replace(Te(e.name));return r("div",{class:"table",children:r($e,{label:"Run the filter from this link?",onClose:a,children:[r("h2",
{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"plain",onClick:a,
autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{Gn.add(t),o(!0)},children:"Run filter"})]})]})})}var xc=`CREATE TABLE pet (\

  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function ya({rest:e}){M(()=>{ie().then(()=>H.value&&vc(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:D.
value?"":$n.value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet."," ",k("execute")&&r("button",{class:"\
link",onClick:()=>kt(xc),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(
yc,{tables:o.tables,selected:a}),a?r(wc,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(ha,{table:a},a.
name)]})}var ue=x("");function zr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var Rt=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function Sc(){let e=H.value?.tables??[],t=U.value.filter(n=>n.id!==L.value&&n.api_addr);
return[Rt("Cluster","C"),Rt("Query","Q"),Rt("Data","D"),Rt("Statements","S"),Rt("Events","E"),Rt("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(xe(n))})),...k("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:Bn},{name:"Compact log\u2026",kind:"action",go:Hn}]:[],{name:"Toggle theme",kind:"action",go:zr},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>ue.
value="shortcuts"}]}function wa(){return ue.value==="palette"?r(kc,{}):null}function kc(){let[e,t]=_(""),[n,o]=_(0),a=Sc().filter(({name:l})=>l.toLowerCase().includes(
e.toLowerCase())).slice(0,9),s=l=>{ue.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,a.length))),
l.key==="Enter"&&(l.preventDefault(),s(a[n]))};return r($e,{label:"Go to",class:"finder",onClose:()=>ue.value="",children:[r("input",{class:"find-field",placeholder:"\
Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found\
-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matche\
s",children:a.map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kb\
d",{children:l.keys})]}))})]})}var Tc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or ac\
tion"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty e\
ditor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C",
"copy a cell"],["Esc","close a dialog, or leave the table"]];function xa(){return ue.value!=="shortcuts"?null:r($e,{label:"Keyboard shortcuts",onClose:()=>ue.value=
"",children:[r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:Tc.map(([e,t])=>r("\
div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>{e.preventDefault(),ue.value=""},children:r("button",{
class:"plain",autofocus:!0,children:"Close"})})]})}var Cc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},Ec=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function Sa(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
ue.value=ue.value==="palette"?"":"palette";return}if(Ec(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=Cc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")ue.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Jr={cluster:Js,query:Ns,data:ya,statements:As,events:Vo,backup:ia},ka=x(location.hash.slice(1));addEventListener("hashchange",()=>ka.value=location.hash.slice(
1));function $c(){let[e="",...t]=ka.value.split("/"),n=Ee.value&&k("query")?"data":"cluster";return{name:e in Jr?e:n,rest:t.map(decodeURIComponent)}}function Rc(){
let e=D.value?"unreachable":A.value&&!Y.value?"no leader":"",t=e||(Ke.value?"leader":je.value?"read replica":"follower"),n=()=>[...U.value.filter(o=>o.id!==L.value&&
o.api_addr).map(o=>({name:`Open ${o.id}'s console`,href:xe(o,location.hash)})),{name:`Version ${A.value?.build.version.replace(/^v/,"")}`,href:pe("/licenses")}];
return L.value?r(Ie,{label:`This console is served by ${L.value}, ${t}. Open another node's console`,class:`here ${e?"bad":Ke.value?"is-leader":""}`,actions:n,children:[
r("b",{children:L.value})," ",r("i",{children:t})]}):null}function Pc(){let{user:e}=Fe.value;return e?r("span",{class:"user",title:`Signed in as ${e}`,children:[
r("svg",{viewBox:"0 0 16 16",role:"img","aria-label":"Signed in as",children:[r("circle",{cx:"8",cy:"5",r:"2.8"}),r("path",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),
r("span",{children:e})]}):null}function Lc({name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster",children:[r("svg",{viewBox:"0\
 0 18 18","aria-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r(Os,{})]}),r("na\
v",{class:"pages","aria-label":"Pages",children:Object.keys(Jr).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),
r(Rc,{}),r(Pc,{}),r("button",{class:"find",onClick:()=>ue.value="palette",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","ari\
a-label":"Toggle theme",onClick:zr,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fil\
l",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function Nc({name:e}){let t=Fn(We.value.filter(n=>e!=="backup"||!Fr(n)));return e==="cluster"||t.level!=="critical"?
null:r("p",{class:"banner",role:"status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&r(Ur,{})]})}function Mc(){let{name:e,rest:t}=$c(),n=Jr[e];
return r(S,{children:[r("a",{class:"skip",href:"#main",onClick:o=>{o.preventDefault(),document.querySelector("main")?.focus()},children:"Skip to content"}),r(Lc,
{name:e}),r(Nc,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:yt.value?.role??"status",hidden:!yt.value,children:yt.
value?.text}),r(ts,{}),r(wa,{}),r(xa,{}),r(ss,{})]})}De(()=>{let e=Fn(),t=e.level?e.title.replace(/\.$/,""):Y.value?`${Y.value} is the leader`:"";document.title=
t?`${t} \xB7 Quorlite`:"Quorlite"});Sa();Mr();Fo();var Qr=document.createElement("div");Qr.id="app";document.body.append(Qr);uo(r(Mc,{}),Qr);
