var C,Hr,Fn,qe,Hn,tn,Br,Zt,Fr,jn,Bn,ea,St=Symbol.for("pv"),nn={},rn=[],ta=/^m(i|n|o|s|text|space)$/,jr=Array.isArray,Kn=rn.slice,We=Object.assign;function Ke(e){
e&&e.parentNode&&e.remove()}function Kr(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Kn.call(arguments,2):n),xt(e,i,o,a,null)}function xt(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:St,__v:a||++Hr,__i:-1,__u:0};return!a&&C.vnode&&C.
vnode(s),s}function w(e){return e.children}function it(e,t){this.props=e,this.context=t,this.__g=0}function Ve(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Ve(e.__,e.__i+1)}function Ir(e){(8&e.__g||(e.__g|=8,qe.push(e),tn++))&&Hn==
C.debounceRendering||((Hn=C.debounceRendering)||queueMicrotask)(Wr)}function Wr(){try{for(var e,t,n,o,a,s,i,l=1;qe.length;)if(C.__k&&C.__k(),qe.length>l&&qe.sort(
Br),e=qe.shift(),l=qe.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=We({constructor:St},t)).__v=t.__v+1,C.vnode&&C.vnode(n),Wn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||Ve(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,Jr(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(tn=qe.length)&&(Hn||queueMicrotask)(Wr)}}function Vr(e,t,n,o,a,s,i,l,c,p,u){var f,m,d,h,g,b,_,E=o.__k||rn;for(jr(
t)||(t=[t]),c=na(n,t,E,c,b=t.length),f=0;f<b;f++)(d=n.__k[f])!=null&&(m=~d.__i&&E[d.__i]||nn,d.__i=f,_=Wn(e,d,m,a,s,i,l,c,p,u),h=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&Vn(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||h,d)),g=g||h,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&_!==void 0?
c=_:h&&(c=h.nextSibling):c=Gr(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=g,c}function na(e,t,n,o,a){var s,i,l,c,p,u,f,m,d,h=n.length,g=h,b=0,
_=0,E=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=E[s]=xt(null,i):jr(
i)?i=E[s]=xt(w,{children:i}):i.constructor===St&&i.__b?i=E[s]=xt(i.type,i.props,i.key,i.ref,i.__v):E[s]=i,c=s+b,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=ra(i,n,c,g))&&
(g--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?b--:p==c+1?b++:p!=c&&(p>c?b--:b++,_=1)):(~p||(a>h?b--:a<h&&b++),typeof i.type!="function"&&(i.__u|=4))):E[s]=
null;if(_){for(u=[],f=[],s=0;s<a;s++)if((i=E[s])&&16&i.__u){for(b=0,m=u.length;b<m;)u[d=b+m>>1]<i.__i?b=d+1:m=d;u[b]=i.__i,f[s]=b+1}for(b=u.length;s--;)f[s]&&(f[s]==
b?b--:E[s].__u|=4)}if(g)for(s=0;s<h;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Ve(l)),Gn(l,l));return o}function Gr(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=Gr(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Ve(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function ra(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Ur(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Xt(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Ur(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Ur(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=Bn[t]||(Bn[t]=oa(t)),(e.__a||(e.__a={}))[t]=jn,s=t!=(t=t.replace(Fr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function oa(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Zt]==null)t[Zt]=jn++;else if(t[Zt]<this.__a[e])return;return n(C.event?C.event(t):t)}}}function Wn(e,t,n,o,a,s,i,l,c,p){var u,f,
m,d,h,g,b,_,E,A,L,H,k,j,ne,Qt,re,ke,x=t.type;if(t.constructor!==St)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,f=s=[],u.nodeType==8?l=en(u,s):s.push(
u),l=s[0]||l),(u=C.__b)&&u(t);e:if(typeof x=="function"){m=i.length;try{if(_=t.props,E=(u=x.prototype)&&u.render,A=(u=x.contextType)&&o[u.__c],L=u?A?A.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(E?t.__c=d=new x(_,L):(t.__c=d=new it(_,L),d.constructor=x,d.render=aa),A&&A.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),E&&(d.__s||(d.__s=d.state),x.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=We({},d.__s)),We(d.__s,x.getDerivedStateFromProps(_,d.
__s)))),h=d.props,g=d.state,d.__v=t,n.__c){if(_!==h&&E&&!x.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(_,L),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(_,d.__s,L)===!1){t.__v!=n.__v&&(d.props=_,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(S){S&&(S.__=t)}),rn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Ve(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
_,d.__s,L),E&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(h,g,b)})}else E&&!x.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
E&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=L,d.props=_,d.__P=e,d.__g&=-5,H=C.__r,k=E?1:25;do d.__g&=-9,H&&H(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--k);E&&(rn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=We({},o,d.getChildContext())),E&&n.__c&&d.getSnapshotBeforeUpdate&&
(b=d.getSnapshotBeforeUpdate(h,g)),j=u&&u.type===w&&u.key==null?u.props.children:u,_.__P&&(u=l,a=(e=_.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(S){S&&Gn(S,S)}),n.__k=null),l=n.__k&&Ve(n,0)),l=Vr(e,j,t,n,o,a,s,i,l,c,p),_.__P&&(t.__e=null,l=u),t.__u&=-161,f&&f.some(Ke),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(S){if(i.length=m,t.__v=null,c||s)if(S&&S.then){if(t.__u|=128|c,s){for(~(re=s.indexOf(l||void 0))||(re=s.length);(ke=s[re-1])&&ke.nodeType==
8;)re--;for(;re<s.length;re++)if(ke=s[re])if(s[re]=null,ne){if(ke==Qt)break}else{if(ke.nodeType!=8)break;ke.data.startsWith("$s")&&(Qt=en(ne=ke))}}if(!ne){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ne=l}(u=en(ne=t.__c.__z||(t.__c.__z=ne)))?(t.__e=ne,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Ke);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(F){F&&(F.__=t)}),S&&S.then||zr(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),C.__e(S,t,n)}}else l=t.__e=sa(n.__e,
t,n,o,a,s,i,c,p,e);return(u=C.diffed)&&u(t),l}function en(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function zr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(zr))}function Jr(e,t,n){
for(var o=0;o<n.length;)Vn(n[o++],n[o++],n[o++]);C.__c&&C.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){C.__e(s,a.__v)}})}
function sa(e,t,n,o,a,s,i,l,c,p){var u,f,m,d,h,g,b,_,E=n.props||nn,A=t.props,L=t.type;if(L=="svg"?a="http://www.w3.org/2000/svg":L=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((h=s[u])&&(L?h.localName==L:h.nodeType==3)){e=h,s[u]=null;break}}if(!e){if(_=
p.ownerDocument||document,!L)return _.createTextNode(A);e=_.createElementNS(a,L,A.is?A:p),l&&(C.__m&&C.__m(t,s),l=!1),s=null}if(L){if(p=L=="template"&&e.content||
e,s=L=="textarea"&&A.defaultValue!=null?null:s&&Kn.call(p.childNodes),!l&&s)for(E={},u=0;u<e.attributes.length;u++)E[(h=e.attributes[u]).name]=h.value;for(u in E)
h=E[u],u=="dangerouslySetInnerHTML"?m=h:u=="children"||u in A||u=="value"&&"defaultValue"in A||u=="checked"&&"defaultChecked"in A||Xt(e,u,null,h,a);for(u in A)h=
A[u],u=="children"?d=h:u=="dangerouslySetInnerHTML"?f=h:u=="value"?g=h:u=="checked"?b=h:l&&typeof h!="function"||E[u]===h||Xt(e,u,h,E[u],a);f?(l||m&&(f.__html==
m.__html||f.__html==e.innerHTML)||(e.innerHTML=f.__html),t.__k=[]):(m&&(e.textContent=""),(L=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&ta.test(
L))&&(a="http://www.w3.org/1999/xhtml"),Vr(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&Ve(n,0),l,c),s&&s.some(Ke)),l&&L!="textarea"||(u="value",L=="progress"&&g==null?e.removeAttribute(
u):g==null||g===e[u]&&(L!="progress"||g)||Xt(e,u,g,E[u],a),u="checked",b!=null&&b!=e[u]&&Xt(e,u,b,E[u],a))}else E===A||l&&e.data==A||(e.data=A);return e}function Vn(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){C.__e(a,n)}}function Gn(e,t,n){
var o,a,s,i;if(C.unmount&&C.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Vn(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
C.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&Gn(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=en(o,s=[]))&&
(o==e.__e&&s.some(Ke),Ke(a),Ke(o)),Ke(e.__e)),e.__e=e.__c=e.__=null}function aa(e,t,n){return this.constructor(e,n)}function Qr(e,t){var n,o,a,s;C.__&&C.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=xt(w,{children:[e]}),a=[],s=[],Wn(t,t.__k,o||nn,nn,t.namespaceURI,o?null:t.firstChild?Kn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),Jr(a,t.__k,s),t.__k.props.children=null}C={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw tn=0,e}},Hr=0,Fn=function(e){
return e!=null&&e.constructor===St},it.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=We({},this.state)),typeof e=="function"&&(e=
e(We({},n),this.props)),e&&(We(n,e),this.__v&&(t&&this.__k.push(t),Ir(this)))},it.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Ir(
this))},it.prototype.render=w,qe=[],tn=0,Br=function(e,t){return e.__v.__b-t.__v.__b},Zt=Symbol(),Fr=/(PointerCapture)$|Capture$/i,jn=0,Bn={},ea=0;var oo,oe,Yr,zn=Object.is,kt=0,so=[],on=[],V=C,Xr=V.__r,Zr=V.diffed,eo=V.__c,to=V.unmount;function sn(e){var t=oo++;V.__h&&V.__h(oe,t,kt||e),kt=0;var n=oe.__H||
(oe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function v(e){return kt=1,ia(io,e)}function ia(e,t,n){var o,a=sn(2);return a.t=e,a.__c||(a.__=[n?n(t):io(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);zn(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=oe,oe.__f||(oe.__f=!0,oe.shouldComponentUpdate=(o=oe.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,zn(m.__[0],m.__N[0])||(u=!0))}),o){var f=o.call(this,
s,i,l);return p?f||u:f}return!p||u}))),a.__}function N(e,t){var n=sn(3);!V.__s&&Qn(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,oe.__H.__h.push(n))}function le(e,t){var n=sn(
4);!V.__s&&Qn(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,oe.__h.push(n))}function I(e){return kt=5,Te(function(){return{current:e}},[])}function Te(e,t){var n=sn(7);return Qn(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function an(e,t){return kt=8,Te(function(){return e},t)}function ao(e){for(var t,n=[],o=function(){try{Et(t)}catch(a){e?V.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=on.shift();)o();on=n}function la(){
var e;do for(ao(1);e=so.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Et),t.__h.some(Jn),t.__h=[]}catch(n){t.__h=[],V.__e(n,e.__v)}}while(on.length)}V.__k=ao,
V.__r=function(e){Xr&&Xr(e);var t=e.__c,n=t.__H;n&&(oe==t?t.__h=[]:(n.__h.some(Et),n.__h.some(Jn)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),oe=t,oo=0},V.diffed=function(e){Zr&&Zr(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ro(so.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),oe=null},
V.__c=function(e,t){t.some(function(n){try{n.__h.some(Et),n.__h=n.__h.filter(function(o){return!o.__||Jn(o)})}catch(o){n.__h=[function(){throw o}]}}),eo&&eo(e,t)},
V.unmount=function(e){to&&to(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,ro(on.push(a))}else Et(a)}catch(s){t=s}}),o.__H=void 0,t&&V.__e(t,o.__v))};var no=typeof requestAnimationFrame=="function";function ca(e){
var t=function(){clearTimeout(n),no&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=no&&requestAnimationFrame(t)}function ro(e){e!=1&&Yr==V.requestAnimationFrame||
((Yr=V.requestAnimationFrame)||ca)(la)}function Et(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Jn(e){e.__c=e.__()}function Qn(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!zn(n,e[o])})}function io(e,t){return typeof t=="function"?t(e):t}var ua=Symbol.for("preact-signals");function dn(){if(Ce>1)Ce--;else{var e,t=!1;for((function(){var a=cn;for(cn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();Ct!==void 0;){var n=Ct;for(Ct=void 0,ln++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&co(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(ln=0,Ce--,t)throw e}}function Xn(e){if(Ce>0)return e();Yn=++da,Ce++;try{return e()}finally{dn()}}var Tt,q=void 0;function Ge(e){
var t=q,n=Tt;q=void 0,Tt=void 0;try{return e()}finally{q=t,Tt=n}}var Ct=void 0,Ce=0,ln=0,da=0,Yn=0,cn=void 0,un=0;function lo(e){if(q!==void 0){var t=e.n;if(t===
void 0||t.t!==q)return t={i:0,S:e,p:q.s,n:void 0,t:q,e:void 0,x:void 0,r:t},q.s!==void 0&&(q.s.n=t),q.s=t,e.n=t,32&q.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=q.s,t.n=void 0,q.s.n=t,q.s=t),t}}function K(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}K.prototype.brand=ua;K.prototype.h=function(){return!0};K.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Ge(function(){var o;(o=t.W)==null||o.call(t)}))};K.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&Ge(function(){var a;(a=t.Z)==null||a.call(t)}))}};K.prototype.
subscribe=function(e){var t=this;return $e(function(){var n=t.value;Ge(function(){return e(n)})},{name:"sub"})};K.prototype.valueOf=function(){return this.value};
K.prototype.toString=function(){return this.value+""};K.prototype.toJSON=function(){return this.value};K.prototype.peek=function(){var e=this;return Ge(function(){
return e.value})};Object.defineProperty(K.prototype,"value",{get:function(){var e=lo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(ln>100)throw new Error("Cycle detected");(function(n){Ce!==0&&ln===0&&n.l!==Yn&&(n.l=Yn,cn={S:n,v:n.v,i:n.i,o:cn})})(this),this.v=e,this.i++,un++,Ce++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{dn()}}}});function y(e,t){return new K(e,t)}function co(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function uo(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function po(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function ze(e,t){K.call(this,void 0,t),this.x=e,this.s=void 0,this.g=un-1,this.f=4}ze.prototype=new K;ze.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===un))return!0;if(this.g=un,this.f|=1,this.i>0&&!co(this))return this.f&=-2,!0;var e=q;try{uo(this),q=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return q=e,po(this),this.f&=-2,!0};ze.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}K.prototype.S.call(this,e)};ze.prototype.U=function(e){if(this.t!==void 0&&(K.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};ze.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(ze.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=lo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function we(e,t){return new ze(e,t)}function fo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){Ce++;var n=q;
q=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,Zn(e),o}finally{q=n,dn()}}}function Zn(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,fo(e)}function pa(e){
if(q!==this)throw new Error("Out-of-order effect");po(this),q=e,this.f&=-2;try{8&this.f&&Zn(this)}finally{dn()}}function lt(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Tt&&Tt.push(this)}lt.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};lt.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,fo(this),uo(this),Ce++;var e=q;
return q=this,pa.bind(this,e)};lt.prototype.N=function(){2&this.f||(this.f|=2,this.u=Ct,Ct=this)};lt.prototype.d=function(){this.f|=8,1&this.f||Zn(this)};lt.prototype.
dispose=function(){this.d()};function $e(e,t){var n=new lt(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var mo,fn,pn,fa=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var ho=[];$e(function(){mo=this.N})();function ct(e,t){C[e]=t.bind(null,C[e]||function(){})}function $t(e){if(pn){var t=pn;pn=void 0,t()}pn=e&&e.S()}function go(e){
var t=this,n=e.data,o=ha(n);o.name="ReactiveDom",o.value=n;var a=Te(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=we(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=we(function(){return!Array.isArray(p.value)&&!Fn(p.value)}),f=$e(function(){if(this.N=bo,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){f(),m.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}go.displayName="ReactiveTextNode";Object.defineProperties(K.prototype,{constructor:{configurable:!0,value:Kr(w,null).constructor},type:{configurable:!0,
value:go},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});ct("__b",function(e,t){if($t(),
fn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof K&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
ct("__r",function(e,t){if(e(t),t.type!==w){$t();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return $e(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;fa&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),fn=o,$t(n)}});ct("__e",function(e,t,n,o){$t(),fn=void 0,e(t,n,o)});ct("diffed",function(e,t){$t(),fn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=ma(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function ma(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=y(n);return{o:function(i,l){s.value=i,
o=l},d:$e(function(){this.N=bo;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}ct("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});ct("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});it.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function ha(e,t){return Te(function(){return y(e,t)},[])}var ga=function(e){queueMicrotask(function(){queueMicrotask(e)})};function ba(){Xn(function(){for(var e;e=ho.shift();)mo.call(e)})}function bo(){ho.push(this)===1&&(C.requestAnimationFrame||ga)(ba)}var Oe=y(null),G=class extends Error{constructor(n,o){super(o);this.status=n}status},xe=class extends Error{},va={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},ce=e=>new URL(`..${e}`,location.href).href;function er(){let e=Oe.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function te(e,t={}){let n;try{n=
await fetch(ce(e),{...t,headers:{"x-quorlite-console":"1",...er(),...t.headers},credentials:Oe.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.
aborted?a:new xe("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new xe(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new G(n.status,o||va[n.status]||`The node returned HTTP ${n.
status}.`)}async function Z(e,t){return(await te(e,t)).json()}async function*mn(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function hn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(ce(e))].join(" ")}function vo(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*gn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var tr=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function _o(e,t,n,o,a){let s=[];for(let[
p,u]of gn(n,`${o}_bucket`)){if(!p.includes(a))continue;let f=tr(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([f==="+Inf"?1/0:Number(f),m])}s.sort((p,u)=>p[0]-
u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,u]}return l}function _a(e,t,n){let{execute_duration_buckets:o,follower_lag_entries:a,resident_memory_bytes:s,raft_is_leader:i,...l}=e,c=new Map(Object.entries(l).map(([u,f])=>[
`quorlite_${u}`,f]));c.set("at",n).set("process_resident_memory_bytes",s).set("quorlite_raft_is_leader",Number(i));for(let[u,f]of a)c.set(`quorlite_raft_followe\
r_lag_entries{follower="${u}"}`,f);let p=0;return o.forEach((u,f)=>{p+=u;let m=t[f];c.set(`quorlite_request_duration_seconds_bucket{operation="execute",le="${m===
void 0?"+Inf":m/1e6}"}`,p)}),c}async function yo(){let{step_s:e,bounds_us:t,samples:n}=await Z("/quorlite/history"),o=Date.now()/1e3;return n.map((a,s)=>_a(a,t,
o-(n.length-1-s)*e))}var ut=3,me=300,ya=5,wo=(e,t)=>[...gn(e,t)].reduce((n,[,o])=>n+o,0);function nr(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-ya)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<ut/2?[n,e.at(-3)]:[t,n],c=d=>{let h=l?wo(i,d)-wo(l,d):
NaN;return h<0?NaN:h/(s(i)-s(l))},p=d=>o&&o!==t?_o(d,o,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,u=t.get("quorlite_raft_is_leader")===
1,f=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...gn(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,lag:u?Object.fromEntries(m.map(([d,
h])=>[tr(d,"follower"),h])):{"":f},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var wa=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function xo(e,t){let n="quorlite_write_stage_duration_seconds";return wa.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??
0)-(e.get(`${n}_${p}${s}`)??0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var P=y(null),O=y([]),or=y([]),Qe=y(null),sr=y(null),Je=y([]),Re=y({user:null,permissions:["all"]}),De=y(!1),M=y(null),Rt=new Map,rr=new Map,$=we(()=>P.value?.store.
node_id??""),z=we(()=>O.value.find(e=>e.leader&&e.reachable)?.id??P.value?.store.leader?.node_id??""),he=we(()=>$.value!==""&&z.value===$.value),Ye=we(()=>P.value!==
null&&z.value===""&&M.value===null),R=e=>Re.value.permissions.some(t=>t==="all"||t===e),xa=2e3,Sa=5e3,Pt=we(()=>Math.max(P.value?.store.raft?.commit_index??0,...O.
value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Lt(e){if(e.leader&&e.reachable)return 0;let t=Qe.value?.get(`quorlite_raft_follower_lag_ent\
ries{follower="${e.id}"}`),n=e.applied_index&&Pt.value-e.applied_index;return e.quarantine||Number.isNaN(t)?n:t??n}function Ea(e){let t=Date.now();for(let n of e){
let o=n.reachable?n.quarantine?"quarantine":"":"unreachable";o?Rt.get(n.id)?.kind!==o&&Rt.set(n.id,{kind:o,since:t}):Rt.delete(n.id)}O.value=e;for(let n of e){let o=Lt(
n),a=(rr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&rr.set(n.id,[...a,{at:t,behind:o}])}}function bn(e){let t=rr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||
!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function ko(){let[e,t,n]=await Promise.all(
[Z("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof G&&o.status===503)return{nodes:[]};throw o}),Z("/status"),Z("/quorlite/problems?timeout=2s")]);
or.value=n.problems,P.value=t,Ea(e.nodes)}var dt=[],ka='quorlite_write_stage_duration_seconds_count{stage="apply"}',Ta=60/ut+1;async function Ca(){let e=vo(await(await te(
"/metrics")).text());e.set("at",Date.now()/1e3),Qe.value=e,Je.value=[...Je.value,To(e)].slice(-me),sr.value=dt.find(t=>t.has(ka))??null}function To(e){return dt.
push(e),dt.length>Ta&&dt.shift(),nr(dt)}function $a(e){dt.length=0;let t=Array.from({length:Math.min(me,e)},()=>nr([]));Je.value=[...Je.value,...t].slice(-me)}function So(e,t,n=()=>{}){
let o=0,a=Date.now(),s=async()=>{let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),M.value=null}catch(p){p instanceof xe&&(M.value??=Date.
now()),p instanceof G&&p.status===401&&(De.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||De.value)&&(o=setTimeout(s,M.value?Math.min(e,xa):e))},l=()=>{
clearTimeout(o),!document.hidden&&!De.value&&s()};document.addEventListener("visibilitychange",l),De.subscribe(()=>Ge(l))}var Co=()=>ko().catch(()=>{});async function Eo(){
Re.value=await Z("/quorlite/me").catch(e=>(e instanceof G&&e.status===401&&(Oe.value=null),Re.value)),De.value=!R("status")}async function $o(){await Eo(),De.value||
(Je.value=(await yo().catch(()=>[])).map(To)),So(Sa,ko),So(ut*1e3,Ca,$a),Oe.subscribe(e=>{e&&Eo()})}var Ra=new Intl.NumberFormat("en-US"),T=e=>Ra.format(Math.round(e)),D=(e,t,n=`${t}s`)=>`${T(e)} ${e===1?t:n}`;function pt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:J(e)}function J(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Ro=["B","kB","MB","GB","TB"];function ge(e){let t=0;for(;e>=1e3&&t<Ro.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Ro[t]}`}var Nt=e=>String(e).padStart(2,"0");function Xe(e){let t=new Date(e),n=`${Nt(t.getHours())}:${Nt(t.getMinutes())}`,
o=`${t.getFullYear()}-${Nt(t.getMonth()+1)}-${Nt(t.getDate())}`;return t.toDateString()===new Date().toDateString()?n:`${o} ${n}`}var Ze=e=>`${Xe(e)}:${Nt(new Date(
e).getSeconds())}`;function ft(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Pa=Symbol.for("pv"),La=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Pa,__v:--La,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),C.vnode&&C.vnode(p),p}var ar="timeout=5s";function vn(e,t){let[n,o]=v({data:null,error:""}),[a,s]=v(0);return N(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await Z(`${e}\
&${ar}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:f})=>({data:f,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function _n({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(w,{children:[t&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",title:n.map(
o=>o.error).join(`
`),children:[ft(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function yn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Po="Recent events",Na=5e3;function Ma({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:Ze(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Aa(){let[e,t]=v(""),n=vn("/quorlite/events?lim\
it=1000",Na),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Po}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(_n,{activity:n}),n.data?r(Ma,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Lo(){return R("status")?r(Aa,{}):r(yn,{title:Po,permission:"status"})}var ue=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},No=34,qa=92,Oa=91,Da=93,Mo=123,Ia=125,Ua=3,Ao=4,Ha=5,
wn=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===qa?this.#i=!0:i===No&&(this.#a=!1);continue}if(i===No)this.#a=
!0;else if(i===Oa||i===Mo)this.#r++,this.#r===Ua&&i===Mo&&this.#o++,this.#r===Ha&&!this.#e&&(a(s),this.#l());else if(i===Da||i===Ia){if(this.#r--,!this.#e)continue;
if(this.#r===Ao)a(s+1),o=this.#n.length;else if(this.#r<Ao){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,Ka(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},Ba=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Fa=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function ja(e){return Fa(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function Ka(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(Ba,ja):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new ue(i.real):BigInt(i.integer)}return n}var Mt="stored_values&lossy_text",Oo=["weak","linearizable","strong","none"];function qo(e){return e instanceof ue?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function et(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${qo(c)}`),i=[...o.map(qo),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Ie=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),Wa={"content-type":"application/json"};async function Pe(e,t,n,o={}){let a=await te(e,{method:"POST",body:et(t),...o,
headers:{...Wa,...o.headers}}),s=new wn(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:f}=await l.read();if(u)break;if(!s.push(i.
decode(f,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var At=y(!0),tt=()=>({sql:`PRAGMA fore\
ign_keys=${At.value?"ON":"OFF"}`});async function Le(e,t,n,o){let a=await Pe(e,[tt(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function nt(e,t="",n){let o=e.map(()=>[]),a=await Pe(`/db/query?${Mt}${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.results.find(i=>i.
error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var B=y(null),xn=y(""),Va=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Q=e=>e==null?"":String(e);function Ga([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:Q(i),type:Q(l),withoutRowid:c===1,sql:Q(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,f,m]of t?.rows??[]){if(m===1)continue;let d={name:Q(l),type:Q(c).toLowerCase(),notNull:p===
1,key:Number(f),generated:m!==0};s.get(Q(i))?.columns.push({...d,default:u===null?null:Q(u)})}for(let[i,l,c,p,u]of n?.rows??[]){let f=s.get(Q(i))?.foreignKeys??
[],m=f.find(d=>d.id===l)??{id:Number(l),from:[],table:Q(p),to:[]};f.includes(m)||f.push(m),m.from.push(Q(c)),u!==null&&m.to.push(Q(u))}for(let[i,l,c,p,u]of o?.rows??
[]){let f=s.get(Q(i))?.indexes??[],m=f.find(d=>d.name===l)??{name:Q(l),unique:c===1,isExplicit:p==="c",columns:[]};f.includes(m)||f.push(m),m.columns.push(u===null?
"(expression)":Q(u))}for(let[i,l,c]of a?.rows??[])s.get(Q(i))?.triggers.push({name:Q(l),sql:Q(c)});for(let i of s.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=ir(s.get(l.table)));return{tables:[...s.values()]}}var ir=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function se(e="\
weak"){try{B.value=Ga(await nt(Va,`&level=${e}`)),xn.value=""}catch(t){if(e!=="none")return se("none");xn.value=t.message}}var Do=e=>["CREATE","DROP","ALTER"].includes(
e);var qt=y(""),Io=0;function Y(e){qt.value=e,clearTimeout(Io),Io=setTimeout(()=>qt.value="",4e3)}async function W(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}Y(t)}function Uo(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var ee=y(null);function Ue(e){let t=I(null);return le(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function Ho(){let e=ee.value;return e&&r(za,{options:e},e.title)}function za({options:e}){let[t,n]=v({busy:!1,error:"",denied:!1,
typed:""}),o=()=>ee.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),ee.value===e&&o()}catch(l){let c=l instanceof G&&l.status===401;n(p=>({
...p,busy:!1,denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r(Ue,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.
lines.map(l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>W(
hn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(Ja,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function Ja({permission:e}){let[t,n]=v(Oe.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(Oe.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Sn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:At.value,disabled:e,onChange:t=>At.value=t.currentTarget.checked})," Foreign keys"]})}var En=()=>At.value?["Foreign keys are \
enforced, so ON DELETE actions can also delete or change rows in other tables."]:[];function mt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new ue(Qa(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var Qa=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Bo(e){let t=mt(e);return t===null?"NULL":t instanceof
ue?"number":t instanceof Uint8Array?"blob":"text"}var lr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function Fo(e,t){let n=lr(e).map(a=>mt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var Ya=300,Ot=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),be=e=>e===null?"":e instanceof Uint8Array?`x'${Ot(e)}'`:String(e);function Ne(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ot(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,Ya).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function He(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:be(e)}var jo=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
rt=e=>typeof e=="number"||typeof e=="bigint"||e instanceof ue,X=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Xa.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Xa=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var Dt=y(null);function Me(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Dt.value=Dt.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var kn=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Ko(){let e=I(null),t=Dt.value;if(N(()=>{let s=()=>Dt.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),N(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Dt.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var Be=26,Wo=3,Za=100,ur=360,ei=64,ti=15e6,ni=0,cr=document.createElement("canvas").getContext("2d");function ri(e){return cr?(cr.font="600 12px system-ui, sans\
-serif",Math.ceil(cr.measureText(e).width)+28):ur}var Tn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++ni}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(ti,t*Be)}px`,this.#o&&this.#o.length!==t&&this.#m(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(Za,this.#e),s=Array.from({length:a},(h,g)=>g);this.#c=t.map((h,g)=>{let b=s.map(_=>n(_,g)).filter(_=>_!==null);return this.options.numeric?.[g]??(b.length>
0&&b.every(rt))});let i=t.map(h=>Math.min(ur,ri(this.options.sortable?`${h} \u2193`:h)));this.#l=i.map((h,g)=>{let b=Math.max(...s.map(_=>Ne(n(_,g)).length),4);
return Math.round(Math.min(ur,Math.max(56,h,b*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((h,g)=>h+g,l)-c,u=Math.min(c,Math.max(ei,i.at(-1)??
0)),f=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(h=>`${h}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${f}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+f}px`),this.#f()}#f(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Be}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=T(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let f=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${f===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let h=f===null?void 0:s?.(l,u);if(h){
let g=document.createElement("a");g.href=h,g.tabIndex=-1,g.textContent=Ne(f),m.append(g)}else m.textContent=Ne(f);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Be)-Wo),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Be)+2*Wo);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Be,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Be>this.element.scrollTop+s-a&&(this.element.scrollTop=o+Be-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#f(),this.render(!0)}#m(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:rt(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/Be)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
W(be(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Cn(e){let t=I(null),n=I(null);return le(()=>{let o=new Tn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),le(()=>n.current?.setRowCount(e.rows),[e.rows]),le(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var Vo=1e4,Go=e=>`"${e.replaceAll('"','""')}"`,zo=e=>/^ |[",\r\n]/.test(e)?Go(e):e,oi=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/;
function si(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ot(e)}`:typeof e!="string"?String(e):oi.test(e)?Go(e):zo(e)}function ai(e){return e instanceof
Uint8Array?`{"$blob":"${Ot(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var Jo={csv:e=>`${e.map(zo).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function Qo(e,t,n,o){return e==="csv"?`${n.map(a=>si(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Ne(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${ai(a)}`).join()}}`}var Yo=e=>e==="json"?`
]
`:"";function Xo(e,t,n){return Jo[e](t)+n.map((o,a)=>Qo(e,t,o,a===0)).join("")+Yo(e)}var ii={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function dr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=Vo)o.push(i.slice(l,l+Vo).map(c=>Qo(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){Y("F\
etching all rows\u2026");let i=await Pe(`/db/query?${Mt}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return Y(
`Download failed: ${l}`)}else s(t.rows);Uo([Jo[e](n),...o,Yo(e)],`result.${e}`,ii[e]),Y(`${D(a,"row")} saved.`)}var li=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*es(e){for(let t of e.matchAll(li)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var ci=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),ui=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ve=e=>ci.has(e.verb);function Se(e){let t=[],n=[];for(let o of es(e))o.kind!=="end"||di(n)?n.push(o):(n.length&&t.push(Zo(
e,n)),n=[]);return n.length&&t.push(Zo(e,n)),t}function di(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function Zo(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:pi(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function pi(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&ui.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function ts(e){if(e.verb!=="DROP")return;let t=[...es(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function pr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var fi=1e5,mi=64*1024*1024,ns=1e3,hi=5,Ht=y([]),de=y(null),pe=y(null),U=y(null),ot="failed",ht="new";addEventListener("pagehide",()=>{U.value&&te("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":U.value},keepalive:!0}).catch(()=>{}),U.value=null});function Bt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${Mt}&timings`}var It=[],Ft=()=>{Ht.value=It.map(e=>({...e}))};
function rs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function fr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?fi-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,f)=>u+f.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Ft()})),!n||l.length<=p&&o<mi}}var os=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),$n=({verb:e,words:t})=>os(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function mr(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=os(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Ft()}function Ut(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Ft()}async function ss(e,t,n){let o=`/db/query${Bt(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await($n(e.part)?Le:Pe)(o,[e.statement],fr([e],s,!0),{signal:n});return pe.value=null,mr([e],i,s)}catch(i){
if(!(i instanceof G&&i.status===503&&a<hi)||n.aborted)return Ut([e],i,n);pe.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(c=>setTimeout(
c,ns))}}}async function as(e,t,n,o){let a=performance.now(),s=()=>{cs(async i=>as(e,t,n,i))};try{let i=e.map(m=>m.statement),c=`${e.some(m=>ve(m.part)||/\breturning\b/i.
test(m.part.sql))?"/db/request":"/db/execute"}${Bt(t)}`,u=await(e.some(m=>$n(m.part))?Le:Pe)(c,i,fr(e,a,!1),{signal:o,headers:{"idempotency-key":n}});mr(e,u,a);
let f=e.some(m=>m.error);u.code==="outcome_unknown"?pe.value={text:"The outcome of this write is unknown. It is safe to retry: the write will not be applied twi\
ce.",retry:s}:f&&e.length>1&&(pe.value={text:"All statements were rolled back."}),!f&&e.some(m=>Do(m.part.verb))&&se()}catch(i){Ut(e,i,o),i instanceof G&&i.status===
503?pe.value={text:"Nothing was written.",retry:s}:(i instanceof xe||o.aborted)&&(pe.value={text:"The outcome of this write is unknown. It is safe to retry: the\
 write will not be applied twice.",retry:s})}}var gi=["COMMIT","END","ROLLBACK"],hr=e=>gi.includes(e.verb)&&!e.words.has("to");function bi(e){if(e.some(n=>n.part.
verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>hr(n.part))}async function vi(e){let t=await Pe("/\
db/request",[tt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)throw new Error(n??"The node did not \
start a session.");return t.session}async function is(e,t,n,o,a){let s=U.value?U.value===ot&&e.verb==="BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(U.value===
ot){if(ht="new",!s&&!hr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");if(!s){if(U.value=null,e.verb==="ROL\
LBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has already failed")}}s&&(U.value=ot),ht==="\
new"&&(ht=await vi(a));let i={"x-quorlite-session":ht};!s&&U.value&&(i["x-quorlite-transaction"]=U.value);let l=await Pe(`/db/request${n}`,[t],o,{signal:a,headers:i});
return l.session&&l.code!=="outcome_unknown"&&(ht=l.session,U.value=l.transaction??(s?ot:null)),l}async function _i(e,t,n){U.value||(ht="new");for(let[o,a]of e.
entries()){let s=performance.now();try{mr([a],await is(a.part,a.statement,Bt(t),fr([a],s,!1),n),s)}catch(i){let l=i instanceof G&&i.status===409||n.aborted,c=hr(
a.part);l&&U.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(U.value=c?null:ot),Ut([a],i instanceof G&&i.status===409?new Error(JSON.parse(i.message).error):
i,n)}if(a.error)return Ut(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function gr(e){try{let{error:t}=await is({verb:e,words:new Set},
{sql:e},"",()=>!0);if(t)throw new Error(t);pe.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){let n=t instanceof
G&&t.status===409;n&&(U.value=null),pe.value={text:n?JSON.parse(t.message).error:t.message}}}var st=y(null);function Rn(){st.value?.abort(),st.value=null}async function ls(e){
let t=new AbortController,{signal:n}=t;for(st.value=t;!n.aborted&&It[0];){let{part:o,statement:a}=It[0];try{let s=await te(`/db/subscribe?level=${e.level}`,{method:"\
POST",headers:{"content-type":"application/json"},body:et([a]),signal:n});for await(let i of mn(s)){let{error:l}=JSON.parse(i);if(l)throw new G(200,l);let c=rs(
o,a,e.level);if(await ss(c,e,n),n.aborted)return;It=[c],Ft()}}catch(s){if(n.aborted)return;if(s instanceof G&&s.status!==503)return pe.value={text:`Could not wa\
tch this query: ${s.message}`},Rn()}await new Promise(s=>setTimeout(s,ns))}}async function cs(e){Rn(),de.value?.abort();let t=new AbortController;de.value=t,pe.
value=null;try{await e(t.signal)}finally{de.value===t&&(de.value=null)}}function us(e,t){let n=e.map(({part:o,statement:a})=>rs(o,a,t.level));return It=n,Ft(),cs(
async o=>{if(U.value||bi(n))return _i(n,t,o);if(n.some(a=>!ve(a.part)))return as(n,t,Ie(),o);for(let a of n)o.aborted?Ut([a],null,o):await ss(a,t,o)})}function ds(e,t,n){
if(!ve(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the leader":t||"this node";
return`read on ${a}${a===n&&(o||he.value)?", the leader,":""} at level ${e.level}`}var yi=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function wi(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${D(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${D(e.count,"row")}`}function ps({settings:e}){let[t,n]=v(0),[o,
a]=v("rows"),s=Ht.value,i=s[0]?.rows;N(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");N(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:wi(p)})]})),r("span",{class:"grow"}),ve(c.part)&&s.length===1&&!U.value&&
(c.state==="done"||st.value)&&r("button",{"aria-pressed":st.value!==null,title:"Refresh the result whenever it changes",onClick:()=>st.value?Rn():void ls(e),children:"\
Watch"}),ve(c.part)&&yi.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(xi,{}),r(Si,{result:c,view:ve(c.part)?o:"rows"}),r(ki,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:de.value?"Running\u2026":"Run a statement to see its results here."})}function xi(){
let e=pe.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Si({result:e,
view:t}){let[n,o]=v(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(_r,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${D(e.affected,"row")} changed${e.index?` at log \
index ${T(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(Ei,{result:e});let a={columns:e.
columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(be(e.rows[s]?.[i]??null))};return r(w,{children:[r(Cn,{source:e.
rows,rows:e.count,options:a}),n!==null&&r(Ue,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),r("form",{onSubmit:s=>(s.
preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>W(n),children:"Copy"}),r("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var br=40;function Ei({result:e}){let{columns:t,rows:n}=e,o=t.map((f,m)=>n.length>0&&n.slice(0,100).every(d=>d[m]===null||rt(d[m]??null))),[a,
s]=v(Math.max(0,o.lastIndexOf(!0))),[i,l]=v(Math.max(0,o.indexOf(!1)));if(!o.includes(!0))return r("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let c=n.slice(0,br),p=Math.max(...c.map(f=>Math.abs(Number(f[a]??0))),Number.MIN_VALUE),u=(f,m,d,h)=>r("label",{class:"pick",children:[f," ",
r("select",{value:m,onChange:g=>d(Number(g.currentTarget.value)),children:t.map((g,b)=>h(b)&&r("option",{value:b,children:g}))})]});return r("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[r("p",{children:[u("Values",a,s,f=>o[f]===!0)," ",u("Labels",i,l,()=>!0),n.length>br&&r("spa\
n",{class:"soft",children:[" Showing the first ",br," rows."]})]}),c.map(f=>r("div",{children:[r("span",{children:Ne(f[i]??null)}),r("i",{style:{width:`${Math.abs(
Number(f[a]??0))/p*62}%`}}),r("b",{children:Ne(f[a]??null)})]}))]})}function vr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function _r({
statement:e}){let[t,n]=v(null);N(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};nt([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??
[]).map(([c,p,,u])=>{let f=(i.get(p)??-1)+1;return i.set(c,f),{depth:f,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=Te(()=>Array.isArray(t)&&t.some(a=>vr(
a)==="full table scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"resul\
t-body",children:r("p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"\
plan",children:t.map(a=>r("li",{class:vr(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:vr(
a)})]}))}),t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every ro\
w of the table. An index on the columns in the WHERE clause may avoid this."})]})}function ki({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=ve(e.part)?
`/db/query${Bt(t)}`:"/db/request",i={type:"application/json",body:et($n(e.part)?[tt(),e.statement]:[e.statement])},l=c=>()=>W(Xo(c,n,o),`${D(o.length,"row")} co\
pied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${D(
e.count,"row")} in `,pt(e.seconds)]}),r("span",{children:a==="failed"?"":ds(e,$.value,z.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Down\
load to get all rows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(w,{children:[r(Me,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l(
"csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Me,{label:"Download all rows",actions:()=>[{name:"\
Download CSV",run:()=>{dr("csv",e)}},{name:"Download JSON",run:()=>{dr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>W(hn(s,i),"Copied as \
a curl command."),children:"Copy as curl"})]})}var Ti=100;function yr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var Ln=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),fe=y(
yr("query.text","")),Kt=y(0),jt=y({}),je=y(yr("query.history",[])),Fe=y({level:"weak",freshness:"",strict:!1,...yr("query.settings",{})}),ae=null;function bt(e){
fe.value=e,ae?.setText(e),location.hash="query"}function Nn(){let e=ae?.selection();if(e&&e.from!==e.to){let n=fe.value.slice(0,e.from).split(`
`).length-1;return Se(fe.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=pr(Se(fe.value),Kt.value);return t?[t]:[]}function gt(e){if(ae?.closeCompletion(),
e.length===0||M.value)return!0;let t=[...new Set(e.flatMap(o=>ts(o)??[]))];if(t.length===0)return fs(e),!0;let n=t.length===1?"table":"tables";return ee.value={
title:`Drop ${n} ${ft(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...En(),"After the change is committed, you can undo it only by restori\
ng a backup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>fs(e)},!0}function fs(e){ae?.markErrorLine(0);let t=fe.value.trim();je.value=
[t,...je.value.filter(o=>o!==t)].slice(0,Ti),Ln("query.history",je.value);let n=e.map(o=>({part:o,statement:Fo(o,jt.value)}));us(n,Fe.value).then(()=>ae?.markErrorLine(
Ht.value.find(o=>o.state==="failed")?.part.line??0))}function Ci(){let e=fe.value,t=e===""?0:je.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=je.value[t];return n===void 0||e!==""&&Kt.value!==e.length?!1:(ae?.setText(n),!0)}function $i(){let e=I(null),[t,n]=v("");N(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(ae=s(e.current,{text:fe.value,statements:Se,onChange:(i,l)=>{fe.value=i,Kt.value=l,Ln("query.text",i)},keys:{"Mod-Enter":()=>gt(
Nn()),"Mod-Shift-Enter":()=>gt(Se(fe.value)),ArrowUp:Ci}}),Kt.value=0,o(),ae.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,ae?.destroy(),
ae=null}},[]);let o=()=>ae?.setSchema(Object.fromEntries((B.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return N(
o,[B.value]),r("div",{class:"editor",ref:e,children:t})}function Ri(){let e=B.value?.tables??[],t=new Set(Se(fe.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:B.value?"No tables yet.":"Loading\u2026"}):r(w,{children:(n.length?n:e).map(
o=>r(w,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function Pi(){if(je.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{je.value=[],Ln("query.history",[])};return r(w,{children:[r("ul",{class:"history",children:je.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(ae?.setText(t),ae?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Wt=y([]);function Pn(){document.hidden||M.value||!R("leader-ops")||Z("/quorlite/queries").then(({queries:e})=>Wt.value=
e,()=>{})}function Li(){if(!R("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Wt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>te(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(Pn,Pn);return r("\
ul",{class:"reads",children:Wt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[J(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var ms={Tables:Ri,History:Pi,Running:Li};function Ni(){let[
e,t]=v("Tables");N(()=>{Pn();let o=setInterval(Pn,3e3);return()=>clearInterval(o)},[]);let n=ms[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(ms).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Wt.value.length>
0&&r("em",{children:Wt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Mi({parts:e}){let t=[
...new Set(e.flatMap(lr))];return r(w,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:jt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>jt.value={...jt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&gt(Nn())}),
r("span",{class:"faint",children:Bo(jt.value[n]??"")})]}))})}function Ai(){let e=Fe.value,t=n=>{Fe.value={...e,...n},Ln("query.settings",Fe.value)};return r(w,{
children:[e.level==="none"&&r(w,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Oo.
map(n=>r("option",{children:n}))})]})]})}function qi(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),gt(e.shiftKey?Se(fe.value):
Nn()))}function hs(){N(()=>{se()},[]);let e=Se(fe.value),t=pr(e,Kt.value),n=Ye.value&&t!==void 0&&!ve(t),o=R("execute");return r("section",{class:"page query",onKeyDown:qi,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r($i,{}),r(Ni,{})]}),r("div",{class:"run",children:[de.value?r("butto\
n",{class:"main",onClick:()=>de.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||M.value!==null,onClick:()=>gt(Nn()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:de.value!==null||Ye.value||M.value!==null,onClick:()=>gt(e),children:"Run all"}),
U.value&&r(w,{children:[r("span",{children:U.value===ot?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:de.
value!==null,onClick:()=>gr("COMMIT"),children:"Commit"}),r("button",{disabled:de.value!==null,onClick:()=>gr("ROLLBACK"),children:"Roll back"})]}),r(Mi,{parts:t?
[t]:[]}),n&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),Ye.value&&!n&&Fe.value.level!=="none"&&r("button",{onClick:()=>Fe.
value={...Fe.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Re.value.user?`${Re.value.user}\
 has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Sn,{disabled:U.value!==null}),r(Ai,{})]}),r(ps,{settings:Fe.value})]})}var Sr="/quorlite/statements",gs="Statement statistics",wr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:pt(e),xr=[{field:"calls",label:"Calls",format:T},{field:"\
total_time",label:"Total time",format:wr},{field:"mean_time",label:"Mean",format:wr},{field:"max_time",label:"Max",format:wr},{field:"rows",label:"Rows",format:T},
{field:"errors",label:"Errors",format:T},{field:"full_scans",label:"Full scans",format:T}];function Oi(e){ee.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Sr},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await Z(`${Sr}?${ar}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ft(n)} did not respond. The statistics of the other nodes were reset.`)}}}function Di({statement:{sql:e,has_plan:t}}){let n=Te(()=>({sql:e,values:Se(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?R("query")?r(_r,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>bt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>W(e),children:"Copy"})]})]})}function Ii({statements:e,sort:t,onSort:n}){
let[o,a]=v("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),xr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(w,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),xr.map(({field:i,format:l})=>r("td",{class:`num ${s[i]===0?"faint":i}`,children:l(s[i])}))]}),s.id===o&&r("tr",{class:"e\
xpanded",children:r("td",{colSpan:1+xr.length,children:r(Di,{statement:s})})})]},s.id))})]})})}function Ui(){let[e,t]=v("total_time"),[n,o]=v(""),a=vn(`${Sr}?so\
rt=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r("div",{children:[
r("h1",{children:gs}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query plan."})]})}),r("div",
{class:"toolbar",children:[O.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),children:[r("\
option",{value:"",children:"All nodes"}),O.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"plain",onClick:a.
reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>Oi(a.reload),children:"Reset\u2026"})]}),r(_n,{activity:a}),!s&&!a.error&&r("p",{class:"note d\
elayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(w,{children:[r(Ii,{statements:s.statements,
sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,D(s.count,"statement"),".",s.evictions>0&&" St\
atements with a low total time were removed to make room for others."]})]})]})}function bs(){return R("leader-ops")?r(Ui,{}):r(yn,{title:gs,permission:"leader-o\
ps"})}var Er=1e3,Hi=["zero","one","two","three","four"],Bi=e=>e.voter||e.catching_up===!0;function Mn(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var Fi={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function vs(e){let t=[Fi[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${ge(e.done_bytes)} of ${ge(
e.total_bytes)}`:e.done_bytes>0&&ge(e.done_bytes),o=e.seconds_left&&`about ${J(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function _s(e){return ji(e)??Ki(e)??Wi(e)??zi(e)}function ji({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${Xe(e)}. Showing \
the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function Ki({
isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Wi({problems:e}){
let[t,...n]=e.map(Vi);return t&&{...t,otherProblems:n}}function Vi({severity:e,node:t,summary:n,description:o,remedy:a}){return{level:e==="critical"?"critical":
"warn",title:`${t}: ${n}.`,text:`Details: ${o}. Remedy: ${a}.`}}function Gi(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fai\
ls, writes will stop.":`The cluster can tolerate ${Hi[t]??t} voter ${t===1?"failure":"failures"}.`}function zi(e){let{members:t,leader:n}=e;if(!n)return{level:"",
title:"Loading\u2026",text:""};let o=t.filter(Bi),s=t.filter(l=>l.catching_up||(e.lagOf(l)??0)>Er).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catchi\
ng up${c?`, about ${J(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the only voter: there is no fault tolerance.`,text:["Add two more nodes to t\
olerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===2?"both":`all ${o.length}`} voters are up.`,text:[Gi(t),...s].join(
" ")}}var Ji="The restore either took effect completely or not at all. Check the data before you repeat it.",ys=({index:e,time:t})=>({at:String(e-1),description:`befo\
re entry ${T(e)}`,time:Date.parse(t)}),xs=e=>({at:new Date(e).toISOString(),description:`at ${Ze(e)}`,time:e}),Qi=({at:e},t)=>`/quorlite/restore/tables?${new URLSearchParams(
{tables:t,at:e})}`,Yi=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);function Xi({entries:e,restorePoint:t,setRestorePoint:n}){let o=e.
map(p=>Date.parse(p.time)),[a,s]=[o[0]??0,o.at(-1)??0],i=Math.max(1e3,s-a),l=p=>`${(Math.min(1,Math.max(0,(p-a)/i))*100).toFixed(2)}%`;return r("div",{"aria-hid\
den":"true",children:[r("div",{class:"timeline",onClick:p=>{let u=p.currentTarget.getBoundingClientRect();n(xs(Math.round(a+(p.clientX-u.left)/u.width*i)))},children:[
o.map(p=>r("i",{style:{left:l(p)}})),t&&r("b",{style:{left:l(t.time)}})]}),r("p",{class:"ends soft",children:[r("span",{children:Ze(a)}),r("span",{children:Ze(s)})]})]})}
async function ws(e,t,n,o){let a={};try{for await(let i of mn(await te(t,{method:e,signal:o}))){if(a=JSON.parse(i),!a.progress)continue;let{stage:l,bytes:c,index:p}=a.
progress;n(`Progress: ${l}${c?`, ${ge(c)}`:p?`, entry ${T(p)}`:""}\u2026`)}}catch(i){if(![xe,TypeError,SyntaxError].some(l=>i instanceof l))throw i}if(a.result)
return a.result;let s=e==="POST"&&(!a.error||a.code==="outcome_unknown");throw new Error(`${a.error??"The connection to the node was lost."}
${s?Ji:"No changes were made."}`)}function Zi({plan:e,addTable:t}){return r(w,{children:[e.tables.map(n=>r("p",{children:[r("b",{children:n.name}),[`insert ${D(
n.rows_inserted,"row")}`,`update ${T(n.rows_updated)}`,`delete ${T(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.map(({table:n,
parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",D(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r("p",{class:"\
warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",n.name," may\
 need a restore too: ",D(n.rows_inserted,"row")," missing, ",T(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:["Add ",n.name]})]}))]})}
function el({restorePoint:e}){let[t,n]=v(""),[o,a]=v({}),s=I(null),i=Qi(e,t);le(()=>(a({}),()=>s.current?.abort()),[i]);let l=async()=>{let{signal:d}=s.current=
new AbortController,h=g=>d.aborted||a(g);h({progress:"Reconstructing the database\u2026"});try{h({plan:await ws("GET",i,g=>h({progress:g}),d)})}catch(g){h({error:g.
message})}},c=d=>{let h=d.tables.map(g=>g.name).join(", ");ee.value={title:`Restore ${h}?`,lines:[`This restores the state ${e.description}. All later changes t\
o ${h} are lost.`,"The restore is atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:i},confirmLabel:"Re\
store",kind:"danger",permission:"load",run:async()=>{try{a({plan:await ws("POST",i,g=>a({plan:d,progress:g})),isRestored:!0})}catch(g){throw a({plan:d}),g}Y(`Re\
stored ${h} to the state ${e.description}.`),await se()}}},{progress:p,error:u,plan:f,isRestored:m}=o;return r("section",{class:"restore-point","aria-label":"Re\
store point",children:[r("h3",{children:["The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:ce(`/db/backup?at=${encodeURIComponent(e.at)}`),
download:"before.sqlite3",children:"Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tabl\
es",placeholder:"customers, orders",value:t,onInput:d=>n(d.currentTarget.value)}),r("datalist",{id:"past-tables",children:(B.value?.tables??[]).filter(d=>d.type===
"table").map(d=>r("option",{value:d.name}))}),r("button",{class:"plain",disabled:!t.trim()||!!p,onClick:l,children:"Preview"}),R("load")&&r("button",{class:"pla\
in",disabled:!f||m||!!p,onClick:()=>f&&c(f),children:"Restore\u2026"})]}),r("div",{role:"status",children:[p&&r("p",{class:"soft",children:p}),f&&r("p",{class:"\
soft",children:m?"The restore made these changes:":"The restore would make these changes:"}),f&&r(Zi,{plan:f,addTable:d=>n(`${t}, ${d}`)})]}),u&&r("p",{class:"e\
rror",role:"alert",children:u})]})}function Ss(){let[e,t]=v(null),[n,o]=v(""),[a,s]=v(""),[i,l]=v(""),[c,p]=v(null),u=async()=>{let d=new URLSearchParams({contains:a});
i&&d.set("at",new Date(i).toISOString());try{let h=await Z(`/quorlite/archive?${d}`);t({...h,entries:h.entries.filter(g=>!g.history)}),o("")}catch(h){t(null),o(
h.message)}};N(()=>{u()},[]);let f=d=>{p(d),l(Yi(d.time))},m=e?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time recove\
ry"}),r("form",{onSubmit:d=>{d.preventDefault(),u()},children:[r("label",{children:["Statements containing ",r("input",{placeholder:"DELETE FROM customers",value:a,
onInput:d=>s(d.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"datetime-local",step:"1",value:i,onInput:d=>l(d.currentTarget.
value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!i,onClick:()=>p(xs(Date.parse(i))),children:"Use this \
time"})]}),n&&r("p",{class:"error",role:"alert",children:n}),!e&&!n&&r("p",{class:"soft delayed",children:"Loading\u2026"}),e&&m.length===0&&r("p",{class:"soft",
children:"No matching statements in that hour."}),e?.gaps.map(({message:d})=>r("p",{class:"warn",children:["Warning: ",d]})),m.length>1&&r(Xi,{entries:m,restorePoint:c,
setRestorePoint:f}),m.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[m.toReversed().map(d=>r("li",{children:[r(
"span",{class:"num",children:Ze(Date.parse(d.time))}),r("code",{children:[d.has_error&&r("b",{class:"failed",children:"Returned an error"})," ",d.text]}),r("but\
ton",{"aria-pressed":c?.at===ys(d).at,onClick:()=>p(ys(d)),children:"Before this\u2026"})]})),e?.has_more&&r("li",{class:"soft",children:"There are older entrie\
s. Narrow the search or choose an earlier time."})]}),c&&r(el,{restorePoint:c})]})}async function Es(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error(
"This is neither a SQLite file nor SQL text.");return"SQL text"}var kr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function ks(e,t,n,o,a){return new Promise(
(s,i)=>{let l=new XMLHttpRequest;l.open("POST",ce(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[c,p]of Object.entries(er()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.
upload.onload=()=>o({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored be\
fore you retry.")),l.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>
299)return i(new Error(c||`The node returned HTTP ${l.status}.`));let p=tl(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}
function tl(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}function nl(e){let t=P.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`Start each node with -auto-backup FILE, and t\
he leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below from cro\
n.${t?` The last backup was taken from this node at ${Xe(Date.parse(t))}.`:""}`};let n=e.upload_interval??"",o=`The leader uploads a backup to ${e.upload_destination}\
 every ${J(Mn(n))}.`,{archive:a}=e;if(a?.last_error)return{level:"warn",title:`The log archive is behind${a.recoverable_until?`: it ends at ${Xe(Date.parse(a.recoverable_until))}`:
""}.`,text:`${a.last_error}. ${o}`};if(a?.recoverable_until){let p=(Date.now()-Date.parse(a.recoverable_until))/1e3;return{level:"",title:"Point-in-time recover\
y is available.",text:`You can restore to any time up to ${J(p)} ago. The leader archives every write to ${e.upload_destination}.`}}let s=Date.parse(e.last_upload_time??
"");if(e.last_error)return{level:"warn",title:`The last backup failed${s>0?`; the last successful backup was at ${Xe(s)}`:""}.`,text:`${e.last_error}. ${o}`};if(!(s>
0))return{level:he.value?"warn":"",title:he.value?"No backup has been taken yet.":"Backups are taken by the leader.",text:o};let i=(Date.now()-s)/1e3,l=(P.value?.
store.raft?.applied_index??0)-Number(e.last_index??0),c=l>0?`${D(l,"log entry has","log entries have")} been written since the last backup.`:"Nothing has been w\
ritten since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${J(i)} ago.`,text:`${o} ${c}`}}var Ts=[{format:"file",name:"SQLite file",query:""},
{format:"vacuum",name:"SQLite file, vacuumed",query:"vacuum"},{format:"delete",name:"SQLite file in DELETE journal mode",query:"fmt=delete"},{format:"sql",name:"\
SQL text",query:"fmt=sql"}];function rl(){let[e,t]=v("file"),[n,o]=v({gzip:!1,local:!1}),[a,s]=v([]),i=(Qe.value?.get("quorlite_database_bytes")??0)+(Qe.value?.
get("quorlite_wal_bytes")??0),l={file:i?`${ge(i)}, as stored on disk`:"as stored on disk",vacuum:"smaller; needs disk space for a second copy on the node",delete:"\
can be opened from a read-only directory",sql:"all or selected tables"},c=[Ts.find(f=>f.format===e)?.query,n.gzip&&"compress",n.local&&"noleader",e==="sql"&&a.length>
0&&`tables=${a.map(encodeURIComponent).join()}`].filter(Boolean),p=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,u=`/db/backup${c.length?`?${c.join("&")}`:
""}`;return r("section",{children:[r("h2",{children:"Download"}),Ts.map(({format:f,name:m})=>r("label",{class:"choice",children:[r("input",{type:"radio",name:"f\
orm",checked:f===e,onChange:()=>t(f)}),r("b",{children:m}),r("span",{children:l[f]})]})),e==="sql"&&r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(B.value?.tables??[]).filter(f=>f.type==="table").map(({name:f})=>r("label",{children:[r("input",{type:"checkbox",checked:a.includes(f),onChange:m=>s(
m.currentTarget.checked?[...a,f]:a.filter(d=>d!==f))})," ",f]}))]}),r("label",{class:"choice",children:[r("input",{type:"checkbox",checked:n.gzip,onChange:f=>o(
{...n,gzip:f.currentTarget.checked})}),r("b",{children:"gzip"}),r("span",{children:"decompress the file before you restore it"})]}),r("label",{class:"choice",children:[
r("input",{type:"checkbox",checked:n.local,onChange:f=>o({...n,local:f.currentTarget.checked})}),r("b",{children:"From this node"}),r("span",{children:"bypasses\
 the leader; may be missing the latest writes"})]}),r("p",{children:r("a",{class:"button",href:ce(u),download:p,children:"Download"})})]})}function ol({upload:e,
cancel:t}){let{file:n,kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",
children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload pr\
ogress"}),r("p",{class:"num soft",children:[s.isSent?`Uploaded ${ge(s.total)}. Validating\u2026`:`${ge(s.sent)} of ${ge(s.total)}, about ${J(l)} left`,!s.isSent&&
r("button",{onClick:t,children:"Cancel"})]})]})}function sl(){let[e,t]=v(null),[n,o]=v(""),[a,s]=v(!1),i=I(null),l=I(null),c=O.value.length,p=async(m,d)=>{let h=Date.
now();l.current=new AbortController;let g=b=>t({file:m,kind:d,startedAt:h,progress:b});g({sent:0,total:m.size,isSent:!1});try{await ks(m,d,kr(d,c),g,l.current.signal),
Y(d==="SQL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(b){o(b.message)}t(null)},u=async m=>{if(o(""),!!m)try{
let d=await Es(m),h=c===1?"this node":c?`all ${c} nodes`:"all nodes";ee.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[
d==="SQL text"?`The script runs atomically on ${h}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${h}.`,...d==="SQLi\
te file"?["If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(w,{children:[r("a",{href:ce(
"/db/backup"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:kr(d,c),body:`@${m.name}`},
confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[
r("h2",{children:"Restore from a file"}),e?r(ol,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${a?"over":""}`,onDragOver:m=>(m.preventDefault(),
s(!0)),onDragLeave:()=>s(!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,
"aria-label":"File to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",c===1?"this node":c?`all ${T(c)} nodes`:"all\
 nodes","."]})]})}function Cs(){N(()=>{se()},[]);let e=nl(P.value?.auto_backups),t=`quorlite backup download backup.sqlite3 --host ${ce("/").slice(0,-1)}`;return r(
"section",{class:"page backup",children:[r("div",{class:`headline ${e.level}`,children:r("div",{role:"status",children:[r("h1",{children:P.value?e.title:"Backup"}),
r("p",{children:P.value&&e.text}),P.value&&!P.value.auto_backups&&r("p",{class:"command",children:[r("code",{children:t}),r("button",{onClick:()=>W(t),children:"\
Copy"})]})]})}),!M.value&&P.value?.auto_backups&&R("backup")&&r(Ss,{}),!M.value&&r("div",{class:"pair",children:[R("backup")?r(rl,{}):r("p",{class:"soft",children:"\
Downloading backups requires the backup permission."}),R("load")?r(sl,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var Tr=y(null),al=40,$s=6;function il(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function ll(e,t,n){
let o=me-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function at({title:e,unit:t,lines:n,format:o=T,minScale:a=1,placeholder:s}){let i=I(null),[l,c]=v({width:400,height:116});le(()=>{let k=()=>{
let ne=i.current?.querySelector("svg")?.getBoundingClientRect();ne?.width&&c({width:ne.width,height:ne.height})},j=new ResizeObserver(k);return i.current&&j.observe(
i.current),k(),()=>j.disconnect()},[]);let{width:p,height:u}=l,[f,m]=[p-al,u-20],d=il(Math.max(a*.98,...n.flatMap(k=>k.points.filter(j=>!Number.isNaN(j))))),h=k=>k/
(me-1)*f,g=k=>m-k/d*(m-$s),b=Tr.value,_=k=>k.points[b===null?k.points.length-1:b-(me-k.points.length)]??NaN,E=k=>!Number.isNaN(_(k))||n.every(j=>Number.isNaN(_(
j))),A=k=>k===n.length-1?"c1":"c2",L=k=>{let j=i.current?.getBoundingClientRect();j&&(Tr.value=Math.min(me-1,Math.max(0,Math.round((k.clientX-j.left)/f*(me-1)))))},
H=b===null?"now":`${Math.round((me-1-b)*ut/60)} min ago`;return r("figure",{class:"chart",ref:i,onPointerMove:L,onPointerLeave:()=>Tr.value=null,children:[r("fi\
gcaption",{children:[r("b",{children:e}),!s&&n.map((k,j)=>E(k)&&r("span",{class:`key ${A(j)} ${n.length===1?"only":""}`,children:[k.name," ",r("em",{children:Number.
isNaN(_(k))?"\u2013":o(_(k))})," ",t]}))]}),s?r("p",{class:"placeholder soft",children:s}):null,r("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(k=>r("line",{x1:"0",x2:f,y1:Math.round(g(d*k)),y2:Math.round(g(d*k))})),!s&&[.5,1].map(k=>r("text",{x:p,y:Math.round(g(d*k))+4,"text-anchor":"end",
children:o(d*k)})),!s&&n.map((k,j)=>r("path",{class:A(j),d:ll(k.points,h,g)})),b!==null&&!s&&r("line",{class:"cursor",x1:h(b),x2:h(b),y1:$s,y2:m}),r("text",{class:"\
time",x:"0",y:u-4,children:"15 min ago"}),r("text",{class:"time",x:f,y:u-4,"text-anchor":"end",children:H})]})]})}var Rs="application/json";function Vt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await te(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
Y(t),await Co()};ee.value={...e,run:i}}function Ps({id:e}){Vt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No \
writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Rs,body:JSON.stringify({id:e})},confirmLabel:"Transfe\
r leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function cl(e){if(!e.voter)return"This node is a read replica, so the quorum is no\
t affected.";let t=O.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the \
only voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum an\
d no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Ls(e){
let{id:t}=e;Vt({title:`Remove ${t} from the cluster?`,lines:[cl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Rs,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function An(){Vt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function qn(){Vt({title:`Take a snapshot on ${$.value}?`,lines:[`${$.value} truncates its log up to index ${T(Pt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download a full snapshot."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Take snap\
shot",kind:"main",permission:"snapshot"},`Snapshot taken on ${$.value}.`)}function Ns(){Vt({title:`Resync ${$.value}?`,lines:[`${$.value} stops serving requests\
 until it has downloaded the database from ${z.value}.`,"Use this if you know that this node's data is corrupt or has diverged."],request:{method:"POST",path:"/\
quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${$.value} is resyncing.`)}var ul=5.2,Cr=10,Gt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Cr))/ul).toFixed(4)})`,Ae=(e,t="")=>`${e.api_addr??""}/console/${t}`,dl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function pl(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function fl({member:e,lag:t}){let n=pl(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Cr&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Gt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Gt(t??0)}})]})}function ml({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(w,{children:"leader"}):e.id===$.value&&P.value?.store.raft?.state==="Candidate"?r(w,{children:"candi\
date"}):r(w,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function hl(e){let t=Rt.
get(e.id);if(!t)return"";let n=`since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.
replace(/\.$/,"")}, ${n}. The node ${e.voter?"still votes, but ":""}serves no reads until it has resynced. If this happens again, check its disk and memory.`:`${/refused/i.
test(e.error??"")?"Connection refused":"No response"} ${n}. Restart the node, and it will catch up automatically.${z.value?" Remove it only if the machine is pe\
rmanently lost.":""}`}function gl(e){let t=e.reachable&&e.id!==$.value?[{name:"Open console",href:Ae(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&z.
value&&R("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Ps(e)}]:[],...e.id===$.value&&!e.leader&&R("load")?[{name:"Resync\u2026",red:!0,run:Ns}]:
[],...R("remove")&&z.value?[{name:"Remove\u2026",red:!0,run:()=>Ls(e)}]:[]]}function bl({member:e,gridRow:t}){let n=Lt(e),o=(n??0)>Er,a=n!==void 0&&e.reachable&&
!e.quarantine&&!M.value,s=o?bn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=hl(e),c=M.value?[]:gl(e);return r("div",{class:`node ${i} ${(n??0)>
Cr?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===$.value&&r("span",{class:"faint",children:" thi\
s node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(ml,{member:e})}),r("span",{class:"address",role:"cell",children:e.api_addr?r(
"a",{href:Ae(e),children:dl(e)}):r("span",{class:"faint",children:"\u2013"})}),r(fl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[s!==void 0&&
r("span",{class:"soft",children:[J(s)," left"]}),(n??0)>=100?T(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"cell",class:"\
time num",children:e.id!==$.value&&e.time!==void 0?pt(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),
r("span",{role:"cell",class:"more-cell",children:c.length>0&&r(Me,{label:`Actions for ${e.id}`,class:"icon",actions:()=>c,children:r(kn,{})})}),l&&r("p",{class:"\
reason",role:"cell",children:l})]})}var vl=[[1e4,"10,000"],[1e3,"1,000"],[100,"100"]];function Ms(){let e=P.value?.store.raft?.purged_index??0,t=Pt.value-e,n=e>
0&&t>2e4;return r("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"\
columnheader",children:"Node"}),r("span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",
role:"columnheader",children:[n&&r("span",{class:"old",style:{right:`calc(100% - ${Gt(t)} + 8px)`},children:"needs a snapshot"}),vl.map(([o,a])=>r("span",{style:{
left:Gt(o)},children:a})),r("span",{class:"last",children:"entries behind"})]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"colum\
nheader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"\
sr-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${O.value.length+2}`},children:e>0&&r("i",{style:{width:Gt(t)}})}),
O.value.map((o,a)=>r(bl,{member:o,gridRow:a+2},o.id))]})}function On(){return _s({localId:$.value,leader:z.value,members:O.value,offlineSince:M.value,isStatusDenied:De.value,problems:or.value,lagOf:Lt,catchUpSeconds:bn})}
function $r(){let e=O.value.filter(t=>t.id!==$.value&&t.reachable&&t.api_addr);return e.length===0?null:r(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(w,{children:[n>0&&", ",r("a",{href:Ae(t,location.hash),children:t.id})]})),"."]})}function _l(){let e=On(),t=P.value?.store.open&&!M.value,n=`quorlited\
 -node-id n2 -join ${P.value?.store.addr} data2`,o=O.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${P.value?"":"delayed"}`,children:[r(
"div",{role:"status",children:[r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r($r,{})]}),e.otherProblems?.map(({level:a,title:s,text:i})=>r(
"p",{children:[r("b",{class:a,children:s})," ",i]})),t&&P.value?.store.jobs?.map(a=>r("p",{children:vs(a)})),o&&r("p",{class:"command",children:[r("code",{children:n}),
r("button",{onClick:()=>W(n),children:"Copy"})]})]}),t&&z.value&&r("div",{class:"actions",children:R("snapshot")&&r(w,{children:[r("button",{class:"plain",onClick:An,
children:"Check consistency\u2026"}),r("button",{class:"plain",onClick:qn,children:"Take snapshot\u2026"})]})})]})}var yl=e=>e<10?e.toFixed(1):T(e);function As(e){
let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function wl(){let e=Je.value,t=c=>e.map(c),n=(...c)=>Math.max(
0,...e.flatMap(p=>c.map(u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=As(n(c=>c.database,c=>c.log)),s=As(n(c=>c.memory)),i=O.
value.find(c=>c.leader),l=he.value?null:i?r(w,{children:["Measured on ",r("a",{href:Ae(i),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"\
charts",children:[r(at,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(at,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),
r(at,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:yl,minScale:5,placeholder:l}),r(at,{title:"\
Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||$.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),r(at,{title:"Disk",unit:a.unit,lines:[
{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,minScale:1e6}),r(at,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.
memory)}],format:s.format,minScale:1e6})]})}function xl(){let[e,t]=[sr.value,Qe.value],n=he.value&&e&&t&&e!==t?xo(e,t):[],o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;
let a=s=>s<10?s.toFixed(2):T(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r(
"li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[r("b",{children:a(s.ms)})," ",s.name]}))})]})}
var qs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.
entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,
...e.build,...e.node})]];function Sl({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:
s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",{children:t.map(([o,a])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:a||
"\u2013"})]}))})}function El(){let[e,t]=v(""),n=P.value;if(!n)return null;let o=JSON.stringify(n,null,2),a=qs.find(([s])=>s===e);return r("section",{class:"more",
children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",$.value]}),[...qs.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(Sl,{tree:a[1](n)}),e==="Status as JSON"&&r(w,{children:[r("button",{class:"plain",onClick:()=>W(
o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Os(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${J(n)} left`}`}
function kl(){let{verification:e,hashing:t}=P.value?.store.divergence??{},n=t?` \xB7 ${Os("hashing",t)}`:"";return e?.running?` \xB7 ${Os("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${J(e.age_seconds)} ago${n}`:n}function Ds(){let e=P.
value,t=e?.store.raft;return r("section",{class:`page cluster ${M.value?"stale":""}`,children:[r(_l,{}),e?.store.open&&r(w,{children:[r(Ms,{}),r("div",{class:"p\
art",children:[r("h2",{children:$.value}),r("span",{class:"soft",children:["up ",J(Mn(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr,
" \xB7 term ",t?.term,kl()]})]}),r(wl,{}),r(xl,{}),r(El,{})]})]})}var zt=200,_e=y({}),Tl=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function vt(e){if(e.type!=="table")return[];let t=ir(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(X):[Tl(e)]}function Jt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?He(e):e instanceof ue&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function Is(e,t,n,o){let a=vt(
e),s=e.columns.map(_=>X(_.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=_=>_.length===1?_[0]:`(${_.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(_=>Jt(_,l)))}`);let u=a.length?` ORDER BY ${a.map(_=>`${_}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",f=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...a,...s].join(", ")} FROM ${X(e.name)}${f}${u} LIMIT ${zt+1}`,[d]=await nt(
[{sql:m,values:l}],`&level=${o}`),h=(d?.rows??[]).map(_=>({key:_.slice(0,a.length),cells:_.slice(a.length)})),g=h.length>zt,b=h.slice(0,zt);return i&&b.reverse(),
{rows:b,hasNewer:i?g:n!==null,hasOlder:a.length>0&&(i||g)}}async function _t(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await nt([{sql:`SELECT count(*) FROM ${X(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return rt(i)?
Number(i):null}var ye=y(new Map),Rr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${be(n)}`)]),yt=(e,t)=>ye.value.get(Rr(e,t)),In=e=>[...ye.value.values()].filter(
t=>t.table.name===e.name);function Us(e){let t=new Map(ye.value),n=Rr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ye.value=t}function Pr(e,t,n,o){
let a=yt(e,t),s=new Map(a?.changes);He(o)===He(t.cells[n]??null)?s.delete(n):s.set(n,o),Us({table:e,row:t,changes:s,isDeleted:!1})}function Hs(e,t){Us({table:e,
row:t,changes:new Map,isDeleted:!yt(e,t)?.isDeleted})}function Lr(e){let t=new Map(ye.value);for(let n of e)t.delete(Rr(n.table,n.row));ye.value=t}function Nr(e,t,n){
let o=yt(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function Bs({table:e,row:t,changes:n,isDeleted:o},a=Jt){let s=[],i=g=>X(e.columns[g]?.name??
""),l=[...n].map(([g,b])=>`${i(g)} = ${a(b,s)}`),c=vt(e),p=c.map((g,b)=>`${g} = ${a(t.key[b]??null,s)}`),m=(o||!e.columns.some(g=>g.key>0)||c.some(g=>/^(_?rowid_?|oid)$/.
test(g))?e.columns.map((g,b)=>b):[...n.keys()]).filter(g=>!c.includes(i(g))).map(g=>`${i(g)} IS ${a(t.cells[g]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${X(e.name)} WHERE ${d}`:`UPDATE ${X(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Mr=e=>Bs(e,He).sql,Dn={text:"",key:""};async function Fs(e){
let t=e.map(i=>Bs(i)),n=e.map(Mr).join(";");Dn.text!==n&&(Dn={text:n,key:Ie()});let o=await Le("/db/execute",t,()=>!0,{headers:{"idempotency-key":Dn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(Dn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return Lr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{ye.value.size>0&&e.preventDefault()});var Ee=(e,t="")=>`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`,js=2,Un=104,Cl=[8,175];function Ks({slot:e,isAbove:t,related:n,isCentered:o}){
let a=o?92:Cl[e]??0,s=a+Un/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,f=m=>m.length>14?`${m.slice(0,13)}\u2026`:m;return r("a",
{href:Ee(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("rect",{x:a+.5,y:t?.5:141.5,width:Un,height:"\
26",rx:"3"}),r("text",{x:a+Un/2,y:t?18:159,"text-anchor":"middle",children:f(n.table)}),r("text",{class:"on",x:u?s-4:s+4,y:t?46:134,"text-anchor":u?"end":"start",
children:f(n.on)})]})}function $l({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.table.toLowerCase()===e.name.toLowerCase(),
o=(B.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.length+o.length===0)return r("p",{class:"\
soft first",children:"None."});if(t.length>js||o.length>js)return r("ul",{class:"columns two",children:[t.map(i=>r("li",{children:[r("b",{children:i.on}),r("spa\
n",{children:["\u2192 ",r("a",{href:Ee(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("a",{href:Ee(i.table),children:i.table})}),
r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r("svg",{class:"relations",viewBox:`0 ${a}\
 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(Ks,{slot:l,isAbove:!0,related:i,isCentered:t.length===1})),o.map((i,l)=>r(
Ks,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Un,height:"26",rx:"3"}),r("text",{x:"\
144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function Ws({table:e}){let[t,n]=v(!1),o=s=>{let i=e.columns.
find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===1&&u.columns[0]===s&&!i?.key);return[
...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].filter(Boolean),l&&`\u2192 ${l.
table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Structure of ${e.name}`,tabIndex:0,children:[
r("h2",{children:"Foreign keys"}),r($l,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.map(s=>r("li",{children:[r("b",{title:s.
name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h2",{children:"Indexes"}),r("ul",{class:"\
columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(", "),s.unique&&", unique"]})]}))}),e.
triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),
r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].toLowerCase()??""})]}))}),r("p",{children:r(
"button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&r(w,{children:[r("pre",{class:"create",children:e.
sql}),r("button",{class:"plain",onClick:()=>W(e.sql),children:"Copy"})]})]})}var Rl=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function Vs({table:e,close:t}){let[n,o]=v({}),[a,s]=v(""),i=I(Ie()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],f=p.map(d=>{let h=n[d.name]??"";return Jt(/char|clob|text/.test(d.type)?h:mt(h),u)}),
m=p.length?`(${p.map(d=>X(d.name)).join(", ")}) VALUES (${f.join(", ")})`:"DEFAULT VALUES";try{let d=await Le("/db/execute",[{sql:`INSERT INTO ${X(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Ie());let h=d.error??d.results[0]?.error;if(h)throw new Error(
h);Y(`1 row inserted at log index ${T(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r(Ue,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:Rl(
p),autocomplete:"off",spellcheck:!1,onInput:f=>{o({...n,[p.name]:f.currentTarget.value}),i.current=Ie()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Pl={rows:[],hasNewer:!1,hasOlder:!1},Ll=64*1024,Nl=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:mt(n)};function Gs(e,t,n){let o=`DROP ${e.toUpperCase()} ${X(t)}`,a=et([tt(),{sql:o}]);ee.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${D(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?En():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await Le("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);Y(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await se()}}}function Ml({grid:e,editing:t,onDone:n}){let o=I(null),a=e.cellBox(t.row,t.column);if(le(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function Al({table:e,onSaved:t}){let[n,o]=v({busy:!1,error:""}),a=In(e),s=an(async()=>{
o({busy:!0,error:""});try{let u=await Fs(In(e));o({busy:!1,error:""}),u.savedCount&&Y(`${D(u.savedCount,"row")} changed at log index ${T(u.index)}.`),t(u.conflicts)}catch(u){
o({busy:!1,error:u.message})}},[e,t]);if(N(()=>{let u=f=>{(f.ctrlKey||f.metaKey)&&f.key==="Enter"&&In(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",u),()=>removeEventListener("keydown",u)},[s]),a.length===0)return null;let i=a.reduce((u,f)=>u+f.changes.size,0),l=a.filter(u=>u.isDeleted).length,c=[
i>0&&`${D(i,"cell")} changed`,l>0&&`${D(l,"row")} deleted`].filter(Boolean).join(", "),p=Ye.value||M.value!==null;return r("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",{onClick:()=>Lr(a),children:"Discard"}),
r("button",{class:"write",disabled:n.busy||p,onClick:s,children:[n.busy?"Saving\u2026":`Save ${D(a.length,"row")}`," ",r("kbd",{children:"Ctrl \u21B5"})]})]}),r(
"pre",{tabIndex:0,children:jo(a.map(u=>`${Mr(u)};`).join(`
`)).map((u,f)=>f%2===0?u:u.startsWith("'")?r("i",{children:u}):r("b",{children:u}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:p?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function ql({table:e,onInserted:t,filter:n}){let[o,a]=v(!1),s=_e.value[e.name],i=R("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{W(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>Gs("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>Gs(l,e.name,s)}]:[]],p=()=>bt(`SELECT ${e.columns.map(u=>X(u.name)).join(", ")}
FROM ${X(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=Ee(u.
currentTarget.value),children:B.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?D(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(Sn,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Me,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(kn,{})}),o&&
r(Vs,{table:e,close:u=>{a(!1),u&&t()}})]})}function zs({table:e,filter:t}){let[n,o]=v(null),[a,s]=v(null),[i,l]=v(1),[c,p]=v(""),[u,f]=v(null),[m,d]=v(null),[h,
g]=v(0),b=I(null),_=R("execute")&&vt(e).length>0,E=an(async x=>{let S=Ye.value?"none":"weak";try{o(await Is(e,t,x,S)),p("")}catch(F){p(F.message)}},[e,t]);N(()=>{
E(a)},[a,E]),N(()=>{t&&_t(e,t,"1s").then(d)},[e,t]);let A=an((x=[])=>{let S=x.map(F=>F.row.key.map(be).join(", "));S.length&&Y(`Row ${S.join("; ")} was changed \
by another client and was not overwritten.`),E(a),_t(e,"","200ms").then(F=>_e.value={..._e.value,[e.name]:F})},[E,a,e]),L=x=>{let S=x==="older"?n?.rows.at(-1):n?.
rows[0];S&&(l(Math.max(1,x==="older"?i+(n?.rows.length??0):i-zt)),s({key:S.key,direction:x}))},{rows:H}=n??Pl,k=t?m:_e.value[e.name],j=vt(e),ne={columns:e.columns.
map(x=>x.name),numbered:!1,label:`Rows of ${e.name}`,value:(x,S)=>{let F=H[x];return F?Nr(e,F,S):null},mark:(x,S)=>{let F=H[x]&&yt(e,H[x]);return F?S<0?`changed\
 ${F.isDeleted?"removed":""}`:F.changes.has(S)?"edited":"":""},link:(x,S)=>{let F=e.columns[S]?.name??"",Yt=e.foreignKeys.find(Dr=>Dr.from.length===1&&Dr.from[0]===
F);return Yt&&Ee(Yt.table,`${Yt.to[0]??"rowid"} = ${He(H[x]?.cells[S]??null)}`)},selected:g,open:(x,S)=>{let F=H[x]?.cells[S];!(!_||e.columns[S]?.generated||F instanceof
Uint8Array&&F.length>Ll)&&H[x]&&f({row:x,column:S,text:be(Nr(e,H[x],S))})},clear:(x,S)=>_&&H[x]&&Pr(e,H[x],S,null)},Qt=x=>{let S=u&&H[u.row];S&&x!==null&&Pr(e,S,
u.column,Nl(e,u.column,x,S.cells[u.column]??null)),f(null),b.current?.element.focus()},re=H[h],ke=i+H.length-1;return r("div",{class:"table",children:[r(ql,{table:e,
filter:t,onInserted:A}),r("form",{class:"where",onSubmit:x=>(x.preventDefault(),location.hash=Ee(e.name,new FormData(x.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&r("p",{class:"error",role:"alert",children:c}),n&&H.length===0&&!c?r("p",{class:"result-body empt\
y",children:t?"No matching rows.":"No rows yet."}):n?r(Cn,{source:n,rows:H.length,version:ye.value,options:ne,grid:x=>b.current=x}):r("p",{class:"result-body em\
pty soft delayed",children:c?"":"Loading\u2026"}),u&&b.current&&r(Ml,{grid:b.current,editing:u,onDone:Qt}),r("div",{class:"foot",children:[r("span",{role:"statu\
s",children:H.length>0&&`${T(i)}\u2013${T(ke)}${typeof k=="number"?` of ${T(k)}`:""}${j.length?`, sorted by ${j.join(", ")} descending`:""}`}),r("span",{class:"\
grow"}),_&&re&&r("button",{onClick:()=>Hs(e,re),children:[yt(e,re)?.isDeleted?"Keep":"Delete"," row ",re.key.map(be).join(", ").slice(0,40)]}),r("button",{disabled:!n?.
hasNewer,onClick:()=>L("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>L("older"),children:"Older \u203A"})]}),r(Al,{table:e,onSaved:A})]})}var Ol="200ms";async function Dl({tables:e}){for(let t of e){if(B.value?.tables!==e||document.hidden||M.value)return;t.type==="table"&&(_e.value={..._e.value,[t.
name]:await _t(t,"",Ol)})}}function Il({table:e}){let t=_e.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:T(t)});let n=async()=>{
_e.value={..._e.value,[e.name]:await _t(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function Ul({tables:e,
selected:t}){let[n,o]=v(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...ye.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:Ee(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(Il,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&a[0]&&(location.hash=Ee(a[0].name))}),r("ul",{children:a.filter(c=>c.type!=="vie\
w").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}var Hl=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Js({rest:e}){N(()=>{se().then(()=>B.value&&Dl(B.value))},[]);let[t="",n=""]=e,o=B.value;if(!o)return r("section",{class:"page empty soft delayed",children:xn.
value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",R("execute")&&r("button",{class:"link",onClick:()=>bt(
Hl),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(Ul,{tables:o.tables,
selected:a}),a?r(zs,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(Ws,{table:a},a.name)]})}var ie=y("");function Ar(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var wt=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function Bl(){let e=B.value?.tables??[],t=O.value.filter(n=>n.id!==$.value&&n.api_addr);
return[wt("Cluster","C"),wt("Query","Q"),wt("Data","D"),wt("Statements","S"),wt("Events","E"),wt("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(Ae(n))})),...R("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:An},{name:"Take snapshot\u2026",kind:"action",go:qn}]:[],{name:"Toggle theme",kind:"action",go:Ar},{name:"Keyboard shortcuts",kind:"action",keys:"?",
go:()=>ie.value="shortcuts"}]}function Qs(){return ie.value==="palette"?r(Fl,{}):null}function Fl(){let[e,t]=v(""),[n,o]=v(0),a=Bl().filter(({name:l})=>l.toLowerCase().
includes(e.toLowerCase())).slice(0,9),s=l=>{ie.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,
a.length))),l.key==="Enter"&&s(a[n])};return r(Ue,{label:"Go to",class:"finder",onClose:()=>ie.value="",children:[r("input",{class:"find-field",placeholder:"Sea\
rch pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found-${n}`:
void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:a.
map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kbd",{children:l.
keys})]}))})]})}var jl=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or action"],["/","fo\
cus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","re\
call previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C","copy a \
cell"],["Esc","close a dialog, or leave the table"]];function Ys(){return ie.value!=="shortcuts"?null:r(Ue,{label:"Keyboard shortcuts",onClose:()=>ie.value="",children:[
r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:jl.map(([e,t])=>r("div",{children:[
r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),ie.value=""),children:r("button",{class:"plain",autofocus:!0,
children:"Close"})})]})}var Kl={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},Wl=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function Xs(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
ie.value=ie.value==="palette"?"":"palette";return}if(Wl(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=Kl[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")ie.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var qr={cluster:Ds,query:hs,data:Js,statements:bs,events:Lo,backup:Cs},Zs=y(location.hash.slice(1));addEventListener("hashchange",()=>Zs.value=location.hash.slice(
1));function Vl(){let[e="",...t]=Zs.value.split("/");return{name:e in qr?e:"cluster",rest:t.map(decodeURIComponent)}}function Gl(){let e=M.value?"unreachable":P.
value&&!z.value?"no leader":"",t=O.value.find(a=>a.id===$.value)?.voter===!1,n=e||(he.value?"leader":t?"read replica":"follower"),o=()=>[...O.value.filter(a=>a.
id!==$.value&&a.api_addr).map(a=>({name:`Open ${a.id}'s console`,href:Ae(a,location.hash)})),{name:`Version ${P.value?.build.version.replace(/^v/,"")}`,href:ce(
"/licenses")},...Re.value.user?[{name:`Signed in as ${Re.value.user}`,run:()=>{}}]:[]];return $.value?r(Me,{label:`This console is served by ${$.value}, ${n}. O\
pen another node's console`,class:`here ${e?"bad":he.value?"is-leader":""}`,actions:o,children:[r("b",{children:$.value})," ",r("i",{children:n})]}):null}function zl({
name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",children:[r("svg",{viewBox:"0 0 18 18","aria\
-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r("span",{children:"Quorlite"})]}),
r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(qr).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.
toUpperCase())}))}),r(Gl,{}),r("button",{class:"find",onClick:()=>ie.value="palette",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"\
icon","aria-label":"Toggle theme",onClick:Ar,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{
class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function Jl({name:e}){let t=On();return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"\
status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&r($r,{})]})}function Ql(){let{name:e,rest:t}=Vl(),n=qr[e];return r(w,{children:[r("a",
{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.querySelector("main")?.focus()),children:"Skip to content"}),r(zl,{name:e}),r(Jl,{name:e}),r(
"main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:"status",hidden:!qt.value,children:qt.value}),r(Ho,{}),r(Qs,{}),r(Ys,{}),r(Ko,{})]})}
$e(()=>{let e=On(),t=e.level?e.title.replace(/\.$/,""):z.value?`${z.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Xs();$o();var Or=document.
createElement("div");Or.id="app";document.body.append(Or);Qr(r(Ql,{}),Or);
